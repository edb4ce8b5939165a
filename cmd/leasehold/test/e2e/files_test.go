package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// TestNodesFilesAreTheirOwnersAlone makes a cluster write all kinds of files, at the most verbose log level. No other user may read any
// of them, and only the files for credentials may contain credentials.
func TestNodesFilesAreTheirOwnersAlone(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), devtest.Ports(t))
	c.size = 1
	c.start("--log-level", "trace", "--snapshot-bytes", "65536", "--audit-log-path", c.path("audit.log"))
	leases := c.leases(t, 1, "files")
	for i := range 40 {
		_, err := leases.Create(t.Context(), &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{
			Name: fmt.Sprint("lease-", i), Annotations: map[string]string{"filler": strings.Repeat("x", 8<<10)},
		}}, metav1.CreateOptions{})
		require.NoError(t, err)
	}
	require.Eventually(t, func() bool {
		found, err := filepath.Glob(c.path("node-1", "data", "snapshots", "*", "state.bin"))
		return err == nil && len(found) > 0
	}, patience, 100*time.Millisecond)
	watch, err := leases.Watch(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	defer watch.Stop()
	c.stop()

	secret := []byte(c.file("admin.token"))
	written := 0
	require.NoError(t, filepath.WalkDir(c.dir, func(path string, entry fs.DirEntry, err error) error {
		require.NoError(t, err)
		info, err := entry.Info()
		require.NoError(t, err)
		if entry.IsDir() {
			assert.True(t, path == c.dir || info.Mode().Perm() == 0o700, "%s: %v", path, info.Mode())
			return nil
		}
		assert.Zero(t, info.Mode().Perm()&0o077, "%s: %v", path, info.Mode())
		written++
		switch filepath.Base(path) {
		case "admin.token", "tokens.csv", "kubeconfig":
		default:
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			assert.False(t, bytes.Contains(data, secret), "%s tells the token", path)
			assert.False(t, filepath.Ext(path) != ".key" && bytes.Contains(data, []byte("PRIVATE KEY")), path)
		}
		return nil
	}))
	assert.Greater(t, written, 10)

	// The audit log is complete after a stop. It also has the end of the watch that the stop ended.
	told := map[string]int{}
	for line := range strings.Lines(c.file("audit.log")) {
		var event struct {
			Verb, Stage    string
			ObjectRef      *struct{ Namespace string }
			ResponseStatus struct{ Code int }
		}
		require.NoError(t, json.Unmarshal([]byte(line), &event), "%q", line)
		if event.ObjectRef != nil && event.ObjectRef.Namespace == "files" && event.ResponseStatus.Code < 300 { // failed requests were retried
			told[event.Verb+" "+event.Stage]++
		}
	}
	assert.Equal(t, map[string]int{"create ResponseComplete": 40, "watch ResponseStarted": 1, "watch ResponseComplete": 1}, told)
}
