package durable

import (
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestMissingDirectoriesAreMadeAndTheirNamesSynced(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.MkdirAll("elsewhere/volume", 0o700))
	require.NoError(t, os.Symlink("elsewhere/volume", "link"))
	for path, missing := range map[string][]string{
		"a/b//c/":      {"a", "a/b", "a/b//c"},
		"link/data":    {"link/data"},
		"link/../data": {"link/../data"}, // that is elsewhere/data
		"elsewhere/":   nil,
	} {
		assert.Equal(t, missing, missingIn(path), path)
	}
	for _, path := range []string{"a/b//c/", "link/../data", "a"} {
		require.NoError(t, MkdirAll(path, 0o700))
		assert.DirExists(t, path)
	}
	assert.DirExists(t, "elsewhere/data")
	require.NoError(t, os.WriteFile("file", nil, 0o600))
	require.NoError(t, Name("file"))
	require.Error(t, MkdirAll("file", 0o700))
	require.ErrorIs(t, Dir("missing"), os.ErrNotExist)
}

// /proc cannot sync directories, like some read-only images that are mounted as volumes.
func TestAFileSystemThatCannotSyncDirectoriesIsNoFault(t *testing.T) {
	proc, err := os.Open("/proc/self")
	if err != nil {
		t.Skip("no /proc")
	}
	defer proc.Close()
	require.ErrorIs(t, proc.Sync(), syscall.EINVAL)
	require.NoError(t, Dir("/proc/self"))
}
