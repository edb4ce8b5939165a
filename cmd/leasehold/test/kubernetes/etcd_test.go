package kubernetes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// mainEtcd is the etcd in which kube-apiserver keeps all other objects.
type mainEtcd struct {
	*process
	dir, url, peerURL string
}

func newMainEtcd(t *testing.T) *mainEtcd {
	port := devtest.Ports(t)
	return &mainEtcd{dir: filepath.Join(t.TempDir(), "etcd"), url: "http://" + loopback(port), peerURL: "http://" + loopback(port+1)}
}

func (e *mainEtcd) start(t *testing.T) {
	e.process = start(t, "etcd", append(e.memberFlags(), "--unsafe-no-fsync",
		"--listen-client-urls", e.url, "--advertise-client-urls", e.url, "--listen-peer-urls", e.peerURL)...)
	e.awaitOutput(t, "ready to serve client requests")
}

func (e *mainEtcd) keys(t *testing.T, prefix string) []string {
	return strings.Fields(run(t, "etcdctl", "--endpoints", e.url, "get", "--prefix", "--keys-only", prefix))
}

// raiseRevision restores the etcd from its own snapshot with a higher revision, so that all earlier ones have expired.
func (e *mainEtcd) raiseRevision(t *testing.T, by string) {
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	run(t, "etcdctl", "--endpoints", e.url, "snapshot", "save", snapshot)
	e.stop()
	require.NoError(t, os.RemoveAll(e.dir))
	run(t, "etcdutl", append([]string{"snapshot", "restore", snapshot, "--bump-revision", by, "--mark-compacted"}, e.memberFlags()...)...)
	e.start(t)
}

func (e *mainEtcd) memberFlags() []string {
	return []string{"--data-dir", e.dir, "--initial-advertise-peer-urls", e.peerURL, "--initial-cluster", "default=" + e.peerURL}
}
