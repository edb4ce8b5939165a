package serve

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

func TestAFailureLastsUntilAnAttemptSucceedsOrNoneFollows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var last lastAttempt
		tasks := taskChecks{admin.TaskSnapshot: last.failure}
		assert.Empty(t, tasks.failures())
		last.record(syscall.ENOSPC)
		last.record(nil)
		assert.Empty(t, tasks.failures())

		last.record(syscall.ENOSPC)
		time.Sleep(failureLasts - time.Second)
		assert.Equal(t, []admin.Failure{{Task: admin.TaskSnapshot, Reason: syscall.ENOSPC.Error()}}, tasks.failures())
		time.Sleep(time.Second)
		assert.Empty(t, tasks.failures())
	})
}

func TestTheCheckFindsADanglingLinkToADirectory(t *testing.T) {
	link := filepath.Join(t.TempDir(), "link")
	require.NoError(t, os.Symlink("unmounted", link))
	for _, dir := range []string{link, filepath.Join(link, "below")} {
		_, err := checkDirectory(dir)
		assert.ErrorContains(t, err, "symbolic link to unmounted")
		assert.ErrorContains(t, checkLogFile(filepath.Join(dir, "audit.log")), "symbolic link to unmounted")
	}

	require.NoError(t, os.Mkdir(filepath.Join(filepath.Dir(link), "unmounted"), 0o700))
	_, err := checkDirectory(filepath.Join(link, "below"))
	assert.NoError(t, err)
}
