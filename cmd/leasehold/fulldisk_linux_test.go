package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/serve"
)

// smallNode is a cluster of one node on a volume of 100 MiB.
type smallNode struct {
	*devtest.Process
	t            *testing.T
	client       *http.Client
	url, ballast string
}

const smallLeases = "/apis/coordination.k8s.io/v1/namespaces/default/leases"

func startSmallNode(t *testing.T, env ...string) *smallNode {
	dir, volume, port := t.TempDir(), t.TempDir(), devtest.Ports(t)
	if err := syscall.Mount("tmpfs", volume, "tmpfs", 0, "size=100m"); err != nil {
		t.Skip("only root can mount a small disk: ", err)
	}
	t.Cleanup(func() { assert.NoError(t, syscall.Unmount(volume, syscall.MNT_DETACH)) })
	for _, step := range []*exec.Cmd{leaseholdProcess("init", "--no-package", devtest.Loopback(port)), exec.Command("sh", "-c", "tar xf *.tar")} {
		step.Dir = dir
		require.NoError(t, step.Run())
	}
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(dir, "admin.kubeconfig"))
	require.NoError(t, err)
	client, err := rest.HTTPClientFor(config)
	require.NoError(t, err)
	command := leaseholdProcess("serve", "--config", "leasehold-n1/serve.yaml", "--data-dir", filepath.Join(volume, "data"))
	command.Dir, command.Env = dir, append(append(command.Env, "NOTIFY_SOCKET="), env...)
	n := &smallNode{devtest.Start(t, command), t, client, config.Host, filepath.Join(volume, "ballast")}
	n.await("200 OK", "GET", "/readyz", "")
	n.await(`"held"`, "POST", smallLeases, `{"metadata":{"name":"held"}}`)
	return n
}

// send returns the status and body of the response, or the error.
func (n *smallNode) send(method, path, body string) string {
	request, err := http.NewRequest(method, n.url+path, strings.NewReader(body))
	require.NoError(n.t, err)
	request.Header.Set("Content-Type", map[string]string{"POST": "application/json", "PATCH": "application/merge-patch+json"}[method])
	response, err := n.client.Do(request)
	if err != nil {
		return errors.Unwrap(err).Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.Status + " " + string(text)
}

func (n *smallNode) await(want, method, path, body string) {
	n.t.Helper()
	n.Await(n.t, func() error {
		if got := n.send(method, path, body); !strings.Contains(got, want) {
			return fmt.Errorf("want %q, got %.300q", want, got)
		}
		return nil
	})
}

func newLeaseOf(bytes int) string {
	return `{"metadata":{"generateName":"l-","annotations":{"a":"` + strings.Repeat("x", bytes) + `"}}}`
}

// fill fills the volume but for free bytes.
func (n *smallNode) fill(free int64) {
	var disk syscall.Statfs_t
	require.NoError(n.t, syscall.Statfs(filepath.Dir(n.ballast), &disk))
	err := os.WriteFile(n.ballast, make([]byte, int64(disk.Bavail)*int64(disk.Frsize)-free), 0o600)
	if !errors.Is(err, syscall.ENOSPC) { // the node writes too
		require.NoError(n.t, err)
	}
}

func TestTheDefaultQuotaIsAtMostAFifthOfTheVolume(t *testing.T) {
	skip.UnderRace(t)
	assert.Contains(t, startSmallNode(t).send("GET", "/leasehold/v1/status", ""), fmt.Sprintf(`"quota":%d,`, 20<<20))
}

func TestRenewalsContinueWhileNoSnapshotFits(t *testing.T) {
	skip.UnderRace(t)
	n := startSmallNode(t, "LEASEHOLD_QUOTA_BYTES=1000000000")
	for range 110 {
		n.await("201 Created", "POST", smallLeases, newLeaseOf(200_000))
	}
	n.fill(20 << 20)
	n.await("no space for a snapshot", "POST", smallLeases, newLeaseOf(0))
	n.await("200 OK", "PATCH", smallLeases+"/held", `{"spec":{"holderIdentity":"a","renewTime":"2026-01-01T00:00:00.000000Z"}}`)
	assert.Regexp(t, `leasehold_snapshot_failures_total [1-9]`, n.send("GET", "/metrics", ""))
	n.await(`{"task":"snapshot"`, "GET", admin.StatusPath, "")
	n.await(`"disks":[{"directory":"data"`, "GET", admin.StatusPath, "")

	require.NoError(t, os.Remove(n.ballast))
	n.await("201 Created", "POST", smallLeases, newLeaseOf(0))
	assert.NotContains(t, n.Output(), "restarting the process")
}

func TestANodeReportsFailingBackupsUntilOneSucceeds(t *testing.T) {
	skip.UnderRace(t)
	link, target := filepath.Join(t.TempDir(), "link"), filepath.Join(t.TempDir(), "unmounted")
	require.NoError(t, os.Symlink(target, link))
	n := startSmallNode(t, "LEASEHOLD_BACKUP_DIR="+link, "LEASEHOLD_BACKUP_INTERVAL=1s")
	n.await(`"failures":[{"task":"backup"`, "GET", admin.StatusPath, "")
	require.NoError(t, os.Mkdir(target, 0o700))
	n.Await(t, func() error {
		if got := n.send("GET", admin.StatusPath, ""); !strings.HasPrefix(got, "200") || strings.Contains(got, `"failures"`) {
			return errors.New(got)
		}
		return nil
	})
}

func TestANodeWithoutSupervisorResumesAfterItsDiskWasFull(t *testing.T) {
	skip.UnderRace(t)
	n := startSmallNode(t)
	startTime := regexp.MustCompile(`(?m)^process_start_time_seconds .*`)
	firstStart := startTime.FindString(n.send("GET", "/metrics", ""))
	n.fill(0)
	n.await("waiting until the disk", "POST", smallLeases, newLeaseOf(200_000))
	n.await("200 OK", "GET", "/livez", "")
	require.NoError(t, os.Remove(n.ballast))
	n.await("200 OK", "GET", smallLeases+"/held", "")
	secondStart := startTime.FindString(n.send("GET", "/metrics", ""))
	assert.NotEmpty(t, secondStart)
	assert.NotEqual(t, firstStart, secondStart, "the alerts must see a restart in place")
}

func TestUnderSystemdANodeExitsWhenItsDiskIsFull(t *testing.T) {
	skip.UnderRace(t)
	n := startSmallNode(t, "NOTIFY_SOCKET="+filepath.Join(t.TempDir(), "notify"))
	n.fill(0)
	n.await("connection refused", "POST", smallLeases, newLeaseOf(200_000))
	require.Error(t, n.Wait(t))
	assert.Equal(t, serve.ExitFatal, n.Command.ProcessState.ExitCode())
}
