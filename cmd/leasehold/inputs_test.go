package main

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/dev"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

func TestNoCommandReadsADeviceWithoutEnd(t *testing.T) {
	skip.UnderRace(t)
	const zero = "/dev/zero"
	for _, line := range []string{
		"serve --config", "status --config", "status --kubeconfig", "leases --kubeconfig", "cluster members --kubeconfig", "bench --kubeconfig",
		"bench --ca-file", "bench --mode etcd-renew --etcd-endpoints https://127.0.0.1:1 --etcd-keyfile /dev/zero --etcd-certfile",
	} {
		assert.Contains(t, failing(t, nil, append(strings.Fields(line), zero)...), zero+": larger than", line)
	}
	assert.Contains(t, failing(t, nil, "snapshot", "inspect", zero), "not a backup")
}

func TestAliasesInTheConfigurationAreBounded(t *testing.T) {
	skip.UnderRace(t)
	file := filepath.Join(t.TempDir(), "serve.yaml")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "id: &s %s\njoin: [%s]", strings.Repeat("x", 500_000), strings.Repeat("*s,", 20)), 0o600))
	assert.Contains(t, failing(t, nil, "serve", "--config", file), "after expanding its YAML aliases")
}

func TestAFailureDoesNotWaitForANamedPipeAgain(t *testing.T) {
	skip.UnderRace(t)
	pipe := filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	go func() { assert.NoError(t, os.WriteFile(pipe, []byte("log-format: json"), 0o600)) }()
	assert.Regexp(t, `^\{.*--data-dir: is required`, failing(t, nil, "serve", "--config", pipe))
}

func backupFrom(t *testing.T, node string) string {
	file, err := os.Create(filepath.Join(t.TempDir(), "backup"))
	require.NoError(t, err)
	defer file.Close()
	_, err = backup.Write(file, fsm.New(fsm.Options{}).State(), backup.Manifest{Node: node, Version: node, Saved: time.Now()})
	require.NoError(t, err)
	return file.Name()
}

func TestWhatServersAndFilesSayIsEscaped(t *testing.T) {
	skip.UnderRace(t)
	const bad = "x\x1b[2J\r\u009b\u202e\nforged"
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, known := map[string]any{
			admin.MembersPath:  admin.MemberList{Members: []cluster.MemberStatus{{ID: bad, Address: bad}}},
			admin.StatusPath:   admin.NodeStatus{Status: cluster.Status{ID: bad, Role: "leader", Ready: true}, Version: bad, MoveAlarms: []string{bad}},
			admin.TransferPath: admin.NewLeader{Leader: bad},
			admin.MovePath:     etcd.MoveStatus{Store: bad, Problem: bad},
		}[r.URL.Path]
		if !known {
			http.Error(w, bad, http.StatusConflict)
			return
		}
		assert.NoError(t, json.NewEncoder(w).Encode(answer))
	}))
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	config, err := kubeconfig.Encode([]kubeconfig.Server{{Name: "node-1", URL: server.URL}}, ca, "admin", "secret")
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(file, config, 0o600))
	t.Setenv("KUBECONFIG", file)
	for _, line := range []string{"cluster members", "cluster transfer-leader", "status", "move status", "snapshot inspect " + backupFrom(t, bad)} {
		for _, output := range []string{"-otable", "-ojson"} {
			said := program.MustRun(t, append(strings.Fields(line), output)...)
			assert.Contains(t, said, `\nforged`, line)
			assert.False(t, strings.ContainsAny(said, "\x1b\r\u009b\u202e") || strings.Contains(said, "\nforged"), "%s %s: %q", line, output, said)
		}
	}
	assert.Contains(t, failing(t, nil, "cluster", "remove", "n1"), `x\x1b[2J\r\u009b\u202e`)
}

func TestServeEscapesTextFromItsConfiguration(t *testing.T) {
	skip.UnderRace(t)
	const bad = "x\x1b[2J\x7f\u009b\u202e\x9b"
	s := newStartable(t)
	s.settle()
	report, _ := s.check("--token-auth-file", bad)
	outputs := []string{report}
	for _, format := range []string{"text", "json"} {
		outputs = append(outputs, failing(t, []string{"LEASEHOLD_" + bad + "=1"},
			"serve", "--config", s.path("serve.yaml"), "--token-auth-file", bad, "--log-format", format))
	}
	for _, out := range outputs {
		assert.Contains(t, out, `\u009b\u202e`)
		assert.True(t, utf8.ValidString(out) && !strings.ContainsAny(out, "\x1b\x7f\u009b\u202e"), "%q", out)
	}
}

func TestUnprintableNamesAreRefusedUnlessANodeHasStoredThem(t *testing.T) {
	skip.UnderRace(t)
	s := newStartable(t)
	s.settle()
	odd := s.lines["initial-cluster"] + ",n\x1b2=127.0.0.1:1"
	for _, flag := range []string{"--id=n\x1b1", "--initial-cluster=" + odd, "--peer-advertise=h\u202e:1", "--join=h\x1b:1"} {
		report, _ := s.check(flag)
		assert.Contains(t, report, "contains a control or invisible character", flag)
		assert.NotContains(t, report, "\x1b")
	}
	_, err := program.Run(t, "snapshot", "restore", backupFrom(t, "n1"), "--data-dir", s.path("data"), "--id", "n1", "--initial-cluster", odd)
	assert.ErrorContains(t, err, "contains a control or invisible character")
	assert.NoDirExists(t, s.path("data"))

	stop, lastWords := s.start()
	require.Empty(t, lastWords)
	stop()
	report, good := s.check("--initial-cluster=" + odd)
	assert.True(t, good, report)
}

func TestRootGivesTheNodesFilesToTheNodesUser(t *testing.T) {
	skip.UnderRace(t)
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const user = 65534
	s := newStartable(t)
	for _, dir := range []string{"data", "logs"} {
		require.NoError(t, os.Mkdir(s.path(dir), 0o700))
		require.NoError(t, os.Chown(s.path(dir), user, user))
	}
	isUsers := func(after string, dirs ...string) {
		for _, dir := range dirs {
			require.NoError(t, filepath.WalkDir(s.path(dir), func(path string, _ fs.DirEntry, _ error) error {
				info, err := os.Lstat(path)
				require.NoError(t, err)
				assert.EqualValues(t, user, info.Sys().(*syscall.Stat_t).Uid, "%s after %s", path, after)
				return nil
			}))
		}
	}
	member := []string{"--id", "n1", "--initial-cluster", s.lines["initial-cluster"]}
	program.MustRun(t, append([]string{"snapshot", "restore", backupFrom(t, "n1"), "--data-dir", s.path("data")}, member...)...)
	isUsers("restore", "data")

	s.lines["audit-log-path"] = s.path("logs/audit")
	s.settle()
	stop, lastWords := s.start()
	require.Empty(t, lastWords)
	defer stop()
	program.MustRun(t, "kubeconfig", "--dir", s.path("pki"), "--user", "admin", "--group", "system:masters", "--server", "https://"+s.lines["listen"], "--out", s.path("admin"))
	assert.Eventually(t, func() bool {
		_, err := program.Run(t, "snapshot", "save", s.path("logs/backup"), "--kubeconfig", s.path("admin"))
		return err == nil
	}, time.Minute, 50*time.Millisecond)
	stop()
	isUsers("serve", "data", "logs/audit")
	saved, err := os.Stat(s.path("logs/backup"))
	require.NoError(t, err)
	assert.Zero(t, saved.Sys().(*syscall.Stat_t).Uid, "a backup that root saves stays root's")

	require.NoError(t, os.Remove(s.path("data/lock")))
	program.MustRun(t, append([]string{"recover", "--the-others-are-lost", "--from", s.path("data"), "--to", s.path("new/data")}, member...)...)
	isUsers("recover", "data", "new")
	s.write("data/restoring.tmp", "left by a command that was killed")
	program.MustRun(t, "recover", "--config", s.path("serve.yaml"))
	isUsers("recover --config", "data")
}

func TestRepairNamesTheFlagForAMissingDataDirectory(t *testing.T) {
	skip.UnderRace(t)
	s := newStartable(t)
	s.settle()
	_, err := program.Run(t, "repair", "--config", s.path("serve.yaml"))
	assert.ErrorContains(t, err, "add --data-is-lost")
	assert.NoDirExists(t, s.path("data"))
}

func TestRepairOfALostDiskRejectsTheKubeconfigOfAnotherCluster(t *testing.T) {
	skip.UnderRace(t)
	t.Parallel()
	other := &devRun{t: t, layout: dev.Layout{Dir: t.TempDir(), BasePort: devtest.Ports(t), Nodes: 1}}
	other.start()
	s := newStartable(t)
	s.settle()
	require.NoError(t, os.Mkdir(s.path("data"), 0o700))
	repair := []string{"repair", "--config", s.path("serve.yaml"), "--data-is-lost", "--kubeconfig", other.layout.Path("kubeconfig")}

	out, err := leaseholdProcess(repair...).CombinedOutput()
	require.Error(t, err, "%s", out)
	assert.Contains(t, string(out), "seems to be for another cluster: the members are at "+other.layout.Peer(1))
	assert.NoFileExists(t, s.path("data/rejoin"))

	s.run(append(repair, "--join", other.layout.Peer(1))...)
	assert.FileExists(t, s.path("data/rejoin"))
}

func TestCheckOfARepairAcceptsAMissingDirectoryWhoseDataIsLost(t *testing.T) {
	skip.UnderRace(t)
	t.Parallel()
	running := &devRun{t: t, layout: dev.Layout{Dir: t.TempDir(), BasePort: devtest.Ports(t), Nodes: 1}}
	running.start()
	s := newStartable(t)
	s.settle()
	repair := []string{"repair", "--config", s.path("serve.yaml"), "--data-is-lost",
		"--kubeconfig", running.layout.Path("kubeconfig"), "--join", running.layout.Peer(1)}

	s.run(append(repair, "--check")...)
	assert.NoDirExists(t, s.path("data"))

	s.run(repair...)
	assert.FileExists(t, s.path("data/rejoin"))
}

func TestRecoveryCommandsNameTheMistakeAndChangeNothing(t *testing.T) {
	skip.UnderRace(t)
	s := newStartable(t)
	s.settle()
	require.NoError(t, os.Mkdir(s.path("data"), 0o700))
	require.NoError(t, os.WriteFile(s.path("partial.yaml"), []byte("id: n1\n"), 0o600))
	config, file := "--config="+s.path("serve.yaml"), backupFrom(t, "n1")
	for want, args := range map[string][]string{
		"--config is required":              {"recover"},
		"--id cannot be used with --config": {"recover", config, "--id=n1"},
		`"initial-cluster", "to" not set`:   {"recover", "--from=x", "--id=n1"},
		"does not set data-dir":             {"recover", "--config", s.path("partial.yaml")},
		"check that its volume is mounted":  {"recover", config, "--force"},
		"add --data-is-lost":                {"repair", config},
		"is too large":                      {"snapshot", "restore", file, config, "--revision-bump=18446744073709551615"},
		"--former-members: ":                {"snapshot", "restore", file, config, "--former-members=no-port"},
		"--former-members needs --config":   {"snapshot", "restore", file, "--data-dir", s.path("data"), "--id=n1", "--initial-cluster=n1=127.0.0.1:1", "--force", "--former-members=127.0.0.1:2"},
	} {
		_, err := program.Run(t, args...)
		assert.ErrorContains(t, err, want)
	}
	left, err := filepath.Glob(s.path("data/*"))
	require.NoError(t, err)
	assert.Equal(t, []string{s.path("data/lock")}, left)
}
