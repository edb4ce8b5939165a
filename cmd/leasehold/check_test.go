package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

// startable is a directory with all that node n1 needs to start alone, and a serve.yaml.
type startable struct {
	t     *testing.T
	dir   string
	lines map[string]string // of serve.yaml, by key
}

func newStartable(t *testing.T) *startable {
	s := &startable{t: t, dir: t.TempDir()}
	s.run("pki", "init", "--dir", s.path("pki"))
	s.run("pki", "node", "--dir", s.path("pki"), "--id", "n1", "--name", "127.0.0.1")
	s.write("tokens.csv", "secret,user,1\n")
	s.lines = map[string]string{
		"id": "n1", "data-dir": s.path("data"),
		"tls-cert-file": s.path("pki/n1/server.crt"), "tls-private-key-file": s.path("pki/n1/server.key"), "client-ca-file": s.path("pki/n1/ca.crt"),
		"peer-cert-file": s.path("pki/n1/peer.crt"), "peer-key-file": s.path("pki/n1/peer.key"), "peer-ca-file": s.path("pki/n1/peer-ca.crt"),
		"token-auth-file": s.path("tokens.csv"),
	}
	s.reservePorts()
	return s
}

// reservePorts gives the node two ports that no other test and no outgoing connection can take.
func (s *startable) reservePorts() {
	base := devtest.Ports(s.t)
	peer := devtest.Loopback(base + 1)
	s.lines["listen"], s.lines["peer-listen"], s.lines["initial-cluster"] = devtest.Loopback(base), peer, "n1="+peer
}

func (s *startable) path(name string) string { return filepath.Join(s.dir, name) }

func (s *startable) read(name string) string {
	data, err := os.ReadFile(s.path(name))
	require.NoError(s.t, err)
	return string(data)
}

func (s *startable) write(name, text string) {
	require.NoError(s.t, os.WriteFile(s.path(name), []byte(text), 0o600))
}

func (s *startable) run(args ...string) {
	out, err := leaseholdProcess(args...).CombinedOutput()
	require.NoError(s.t, err, "%s", out)
}

// settle writes serve.yaml.
func (s *startable) settle() {
	var text strings.Builder
	for key, value := range s.lines {
		fmt.Fprintf(&text, "%s: %s\n", key, value)
	}
	s.write("serve.yaml", text.String())
}

// check returns what serve --check prints, and whether it exits with 0. It must not change any file.
func (s *startable) check(args ...string) (report string, good bool) {
	s.t.Helper()
	before := s.files()
	command := leaseholdProcess(append([]string{"serve", "--check", "--config", s.path("serve.yaml")}, args...)...)
	var stderr bytes.Buffer
	command.Stderr = &stderr
	out, err := command.Output()
	assert.Equal(s.t, before, s.files(), "a check changes nothing")
	assert.Empty(s.t, stderr.String())
	if err != nil {
		assert.Equal(s.t, 1, command.ProcessState.ExitCode())
	}
	return string(out), err == nil
}

func (s *startable) files() (all []string) {
	require.NoError(s.t, filepath.WalkDir(s.dir, func(path string, entry fs.DirEntry, err error) error {
		require.NoError(s.t, err)
		info, err := entry.Info()
		require.NoError(s.t, err)
		all = append(all, fmt.Sprint(path, info.Mode(), info.Size(), info.ModTime()))
		return nil
	}))
	return all
}

// start runs the node until it serves, and returns a function that stops it. If the node ends before, start returns its log.
func (s *startable) start() (stop func(), lastWords string) {
	s.t.Helper()
	command := leaseholdProcess("serve", "--config", s.path("serve.yaml"))
	var log commandtest.Text
	command.Stderr = &log
	require.NoError(s.t, command.Start())
	ended := make(chan struct{})
	go func() { defer close(ended); _ = command.Wait() }()
	stop = func() { _ = command.Process.Signal(syscall.SIGTERM); <-ended }
	deadline := time.After(2 * time.Minute)
	for !strings.Contains(log.String(), " serving: ") {
		select {
		case <-ended:
			return nil, log.String()
		case <-deadline:
			stop()
			require.FailNow(s.t, "neither serves nor ends", log.String())
		case <-time.After(5 * time.Millisecond):
		}
	}
	return stop, ""
}

// TestACheckAndAStartAgree starts a node with each configuration that it has checked, and compares the results.
func TestACheckAndAStartAgree(t *testing.T) {
	skip.UnderRace(t)
	whole := newStartable(t)
	whole.run("pki", "init", "--dir", whole.path("other"))
	whole.run("pki", "node", "--dir", whole.path("pki"), "--id", "n2", "--name", "127.0.0.1")
	whole.run("pki", "node", "--dir", whole.path("pki"), "--id", "n1", "--name", "127.0.0.1", "--days", "5", "--force")
	for name, c := range map[string]struct {
		change func(s *startable)
		says   string // "" where a start succeeds
	}{
		"as it should be": {func(*startable) {}, ""},
		"empty keys":      {func(s *startable) { s.lines["history-age"], s.lines["backup-dir"] = "", "" }, ""},
		"a new audit log": {func(s *startable) { s.lines["audit-log-path"] = s.path("logs/deep/audit.log") }, ""},
		"authorities glued": {func(s *startable) {
			s.write("ca", strings.TrimSpace(s.read("pki/ca.crt"))+s.read("other/ca.crt"))
			s.lines["client-ca-file"] = s.path("ca")
		}, "line 1: invalid PEM block"},
		"one file for key and certificate": {func(s *startable) {
			s.write("both", s.read("pki/n1/server.key")+s.read("pki/n1/server.crt"))
			s.lines["tls-cert-file"], s.lines["tls-private-key-file"] = s.path("both"), s.path("both")
		}, ""},
		"a leaf among authorities": {func(s *startable) { s.lines["client-ca-file"] = s.path("pki/n1/server.crt") }, ""},
		"an issuer": {func(s *startable) {
			s.write("issuers", "apiVersion: apiserver.config.k8s.io/v1\nkind: AuthenticationConfiguration\njwt: []\n")
			s.lines["authentication-config"] = s.path("issuers")
		}, ""},

		"an unknown key":  {func(s *startable) { s.lines["histroy-age"] = "5m" }, `unknown key "histroy-age"`},
		"no duration":     {func(s *startable) { s.lines["history-age"] = "300" }, `--history-age (`},
		"too short":       {func(s *startable) { s.lines["history-age"] = "3s" }, `must be at least 75s, got 3s`},
		"nobody is known": {func(s *startable) { delete(s.lines, "token-auth-file"); delete(s.lines, "client-ca-file") }, "--token-auth-file"},
		"no certificate":  {func(s *startable) { s.lines["tls-cert-file"] = s.path("none") }, "no such file"},
		"another's key":   {func(s *startable) { s.lines["tls-private-key-file"] = s.path("pki/n2/server.key") }, "does not match the key in"},
		"another node's": {func(s *startable) {
			s.lines["peer-cert-file"], s.lines["peer-key-file"] = s.path("pki/n2/peer.crt"), s.path("pki/n2/peer.key")
		}, "not for this node, n1"},
		"another authority's": {func(s *startable) { s.lines["peer-ca-file"] = s.path("other/peer-ca.crt") }, "not signed by a CA in"},
		"a broken authority": {func(s *startable) {
			s.write("ca", s.read("pki/ca.crt")[:300])
			s.lines["client-ca-file"] = s.path("ca")
		}, "line 1: invalid PEM block"},
		"bad tokens": {func(s *startable) { s.write("tokens.csv", "secret,user,1\nother\n") }, "line 2"},
		"bad rights": {func(s *startable) { s.write("roles", "kind: Role\nrules: 5\n"); s.lines["rbac-path"] = s.path("roles") }, "--rbac-path"},
		"bad issuers": {func(s *startable) {
			s.write("issuers", "kind: Other\n")
			s.lines["authentication-config"] = s.path("issuers")
		}, "--authentication-config"},
		"data in a file":     {func(s *startable) { s.write("data", "") }, "--data-dir"},
		"an audit directory": {func(s *startable) { s.lines["audit-log-path"] = s.path("pki") }, "--audit-log-path"},
		"one port for two":   {func(s *startable) { s.lines["peer-listen"] = s.lines["listen"] }, "--peer-listen"},
		"prepared for n2": {func(s *startable) {
			require.NoError(t, os.Mkdir(s.path("data"), 0o700))
			s.write("data/rejoin", `{"id":"n2","join":["127.0.0.1:1"]}`)
		}, "prepared for node n2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStartableFrom(t, whole)
			c.change(s)
			s.settle()
			report, good := s.check()
			assert.Equal(t, c.says == "", good, report)
			assert.Contains(t, report, c.says)
			stop, lastWords := s.start()
			assert.Equal(t, good, stop != nil, "a start says: %s\na check says: %s", lastWords, report)
			if stop != nil {
				stop()
			}
		})
	}
}

// newStartableFrom returns a copy of another startable, whose files are costly to make.
func newStartableFrom(t *testing.T, other *startable) *startable {
	s := &startable{t: t, dir: t.TempDir(), lines: make(map[string]string)}
	require.NoError(t, os.CopyFS(s.dir, os.DirFS(other.dir)))
	for key, value := range other.lines {
		s.lines[key] = strings.ReplaceAll(value, other.dir, s.dir)
	}
	s.reservePorts()
	return s
}

// TestACheckBesideARunningNodeAndOfItsData checks a data directory while its node runs, after it has stopped, and with a damaged log.
func TestACheckBesideARunningNodeAndOfItsData(t *testing.T) {
	skip.UnderRace(t)
	s := newStartable(t)
	s.settle()
	stop, lastWords := s.start()
	require.NotNil(t, stop, lastWords)
	report, good := s.checkRunning()
	assert.True(t, good, report)
	assert.Contains(t, report, "note: --data-dir: "+s.path("data")+" is in use by a running node")
	assert.Contains(t, report, "note: --listen: ")
	stop()
	report, good = s.check()
	assert.True(t, good, report)

	s.run("pki", "node", "--dir", s.path("pki"), "--id", "n2", "--name", "127.0.0.1")
	report, good = s.check("--id", "n2", "--initial-cluster", "n2=127.0.0.1:1", "--peer-cert-file", s.path("pki/n2/peer.crt"), "--peer-key-file", s.path("pki/n2/peer.key"))
	assert.False(t, good)
	assert.Contains(t, report, "holds the data of node n1")

	log := []byte(s.read("data/raft.db"))
	log[len(log)/2] ^= 1
	s.write("data/raft.db", string(log))
	report, good = s.check("--log-format", "json")
	assert.False(t, good)
	assert.Contains(t, report, "error: --data-dir: "+s.path("data/raft.db"), "the format of logs does not matter")
}

// checkRunning works like check, for a node that runs and changes its files.
func (s *startable) checkRunning() (report string, good bool) {
	out, err := leaseholdProcess("serve", "--check", "--config", s.path("serve.yaml")).CombinedOutput()
	return string(out), err == nil
}

func TestACheckTellsAllFaultsAtOnce(t *testing.T) {
	skip.UnderRace(t)
	s := newStartable(t)
	taken, err := net.Listen("tcp", s.lines["listen"])
	require.NoError(t, err)
	defer taken.Close()
	s.lines["max-in-flight"], s.lines["election-timeout"], s.lines["tls-cert-file"] = "0", "soon", s.path("none")
	s.lines["advertise-url"] = "https://example.org:7443"
	s.write("tokens.csv", "token\n")
	s.write("ca", s.read("pki/ca.crt")+"-----BEGIN CERTIFICATE-----")
	s.lines["client-ca-file"] = s.path("ca")
	s.settle()
	report, good := s.check("--peer-key-file", s.path("pki/ca.key"))
	assert.False(t, good)
	for _, says := range []string{
		"--max-in-flight (" + s.path("serve.yaml") + ":", `"soon" is not a duration`, s.path("none"), s.path("tokens.csv") + ": line 1", s.path("ca") + " (--client-ca-file): line ",
		"does not match the key in", "--listen: ", "errors: 7, ",
	} {
		assert.Contains(t, report, says)
	}
	assert.Equal(t, 7, strings.Count("\n"+report, "\nerror: "), report)
	assert.Equal(t, strings.Count(report, "warning: ignoring environment variable"), strings.Count(report, "warning: "), "only the caller's variables may cause warnings")
}

func TestACheckWarnsOfWhatAStartTakes(t *testing.T) {
	skip.UnderRace(t)
	s := newStartable(t)
	s.run("pki", "node", "--dir", s.path("pki"), "--id", "n1", "--name", "127.0.0.1", "--days", "5", "--force")
	s.settle()
	fresh, _ := s.check()
	assert.NotContains(t, fresh, "expires soon")
	devtest.AgeCertificate(t, s.path("pki/n1/server"), s.path("pki/ca"), 5)
	s.lines["advertise-url"] = "https://example.org:7443"
	s.lines["backup-dir"] = s.path("tokens.csv")
	s.settle()
	report, good := s.check()
	assert.True(t, good, report)
	for _, says := range []string{"warning: certificate expires soon", "is not valid for example.org", "warning: --backup-dir: "} {
		assert.Contains(t, report, says)
	}
}

func TestACheckByRootTellsWhatTheNodesUserCannotRead(t *testing.T) {
	skip.UnderRace(t)
	if os.Geteuid() != 0 {
		t.Skip("needs root, who may read everything")
	}
	s := newStartable(t)
	s.settle()
	require.NoError(t, os.Mkdir(s.path("data"), 0o700))
	require.NoError(t, os.Chown(s.path("data"), 65534, 65534))
	require.NoError(t, os.Chmod(s.path("tokens.csv"), 0o644))
	report, good := s.check()
	assert.True(t, good, report)
	assert.Contains(t, report, "warning: --tls-private-key-file: "+s.path("pki/n1/server.key")+" has mode -rw------- and cannot be read by ")
	assert.NotContains(t, report, "tokens.csv")
}

func TestACheckAsksNoIssuer(t *testing.T) {
	skip.UnderRace(t)
	issuer, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	asked := make(chan struct{})
	go func() {
		defer close(asked)
		if conn, err := issuer.Accept(); err == nil {
			conn.Close()
			t.Error("the issuer was asked")
		}
	}()
	s := newStartable(t)
	s.write("issuers", fmt.Sprintf(`{apiVersion: apiserver.config.k8s.io/v1, kind: AuthenticationConfiguration,
  jwt: [{issuer: {url: "https://%s", audiences: [a]}, claimMappings: {username: {claim: sub, prefix: ""}}}]}`, issuer.Addr()))
	s.lines["authentication-config"] = s.path("issuers")
	s.settle()
	report, good := s.check()
	assert.True(t, good, report)
	require.NoError(t, issuer.Close())
	<-asked
}
