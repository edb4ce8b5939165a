package serve

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// openAsLogrotate opens a file as copytruncate does.
func openAsLogrotate(t *testing.T, path string) *os.File {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	require.NoError(t, err)
	t.Cleanup(func() { file.Close() })
	return file
}

func TestAuditEventsBetweenACopyAndItsTruncationAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "audit.log")
		file := newAuditFile(AuditConfig{Path: path, MaxSize: 1})
		file.pruned = true // lumberjack's goroutine would outlive the test
		appendLine(t, file, "copied")
		logrotate := openAsLogrotate(t, path)
		go appendLine(t, file, "during")
		synctest.Wait()
		require.NoError(t, logrotate.Truncate(0))
		require.NoError(t, logrotate.Close())
		time.Sleep(copyPollInterval)
		synctest.Wait()
		assert.Equal(t, "during\n", contentOf(t, path))
	})
}

func TestAPermanentWriterDelaysTheAuditLogOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "audit.log")
		file := newAuditFile(AuditConfig{Path: path, MaxSize: 1})
		file.pruned = true
		appendLine(t, file, "a")
		openAsLogrotate(t, path)
		start := time.Now()
		appendLine(t, file, "b")
		appendLine(t, file, "c")
		assert.Equal(t, copyTimeout, time.Since(start))
		assert.Equal(t, "a\nb\nc\n", contentOf(t, path))
	})
}
