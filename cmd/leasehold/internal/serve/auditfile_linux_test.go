package serve

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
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

// obeyFileModes drops the capabilities of the calling test's thread, so that file modes apply to root too. The thread exits with the test.
func obeyFileModes(t *testing.T) {
	runtime.LockOSThread()
	var none [2]unix.CapUserData
	require.NoError(t, unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]))
}

func TestAnAuditLogThatCannotBeWrittenIsNotRotated(t *testing.T) {
	for name, disturb := range map[string]func(path string) error{
		"read-only file":      func(path string) error { return os.Chmod(path, 0o440) },
		"read-only directory": func(path string) error { return os.Chmod(filepath.Dir(path), 0o500) },
		"directory":           func(path string) error { return errors.Join(os.Remove(path), os.Mkdir(path, 0o500)) },
	} {
		t.Run(name, func(t *testing.T) {
			obeyFileModes(t)
			dir := t.TempDir()
			defer os.Chmod(dir, 0o700)
			path, backup := filepath.Join(dir, "audit.log"), filepath.Join(dir, "audit-2020-01-01T00-00-00.000.log")
			require.NoError(t, os.WriteFile(backup, []byte("old\n"), 0o600))
			require.NoError(t, os.WriteFile(path, []byte("new\n"), 0o600))
			require.NoError(t, disturb(path))
			file := newAuditFile(AuditConfig{Path: path, MaxSize: 1, MaxBackup: 1})
			file.maxBytes = 1
			for range 3 {
				_, err := file.Write([]byte("event\n"))
				assert.Error(t, err)
			}
			files, err := filepath.Glob(filepath.Join(dir, "*"))
			require.NoError(t, err)
			assert.Equal(t, []string{backup, path}, files)
		})
	}
}

// logrotate's create does this with a file of another user.
func TestAnEmptyAuditLogThatCannotBeWrittenIsReplaced(t *testing.T) {
	obeyFileModes(t)
	dir := t.TempDir()
	path := filepath.Join(dir, "audit.log")
	require.NoError(t, os.WriteFile(path, nil, 0o440))
	file := newAuditFile(AuditConfig{Path: path, MaxSize: 1})
	appendLine(t, file, "a")
	appendLine(t, file, "b")
	assert.Equal(t, "a\nb\n", contentOf(t, path))
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	assert.Len(t, files, 1)
}
