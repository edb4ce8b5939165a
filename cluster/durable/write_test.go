package durable

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// holds requires that a directory holds one file, path, with this content and mode.
func holds(t *testing.T, path, content string, mode fs.FileMode) {
	t.Helper()
	entries, err := os.ReadDir(filepath.Dir(path))
	require.NoError(t, err)
	require.Len(t, entries, 1, "a temporary file is left")
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, content, string(data))
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, mode, info.Mode())
}

func TestAWrittenFileHasTheModeThatTheCallerGives(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, Write(path, []byte("public"), 0o644))
	holds(t, path, "public", 0o644)
	require.NoError(t, WriteSecret(path, []byte("secret")))
	holds(t, path, "secret", 0o600)
}

func TestAFileOfADataDirectoryIsReadableByTheGroupOfASharedDirectory(t *testing.T) {
	for directory, file := range map[fs.FileMode]fs.FileMode{
		0o700:                 0o600,
		0o775:                 0o600,
		0o755 | fs.ModeSetgid: 0o600,
		0o770 | fs.ModeSetgid: 0o660,
	} {
		dir := t.TempDir()
		require.NoError(t, os.Chmod(dir, directory))
		path := filepath.Join(dir, "file")
		for _, content := range []string{"first", "second"} {
			require.NoError(t, WriteShared(path, []byte(content)))
			holds(t, path, content, file)
		}
	}
}

func TestAFileThatCannotBeReplacedStays(t *testing.T) {
	path := filepath.Join(t.TempDir(), "directory")
	require.NoError(t, os.Mkdir(path, 0o700))
	require.Error(t, Write(path, nil, 0o600))
	require.Error(t, WriteShared(path, nil))
	entries, err := os.ReadDir(filepath.Dir(path))
	require.NoError(t, err)
	assert.Len(t, entries, 1, "a temporary file is left")
}

func TestADiscardedFileLeavesTheExistingOne(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, Write(path, []byte("before"), 0o640))
	next, err := Prepare(path, []byte("after"), 0o600)
	require.NoError(t, err)
	require.NoError(t, next.Discard())
	holds(t, path, "before", 0o640)

	next, err = Prepare(path, []byte("after"), 0o600)
	require.NoError(t, err)
	require.NoError(t, next.Replace())
	require.NoError(t, next.Discard())
	holds(t, path, "after", 0o640)
}

func TestAPreparedFileReplacesTheTargetOfALink(t *testing.T) {
	target, link := filepath.Join(t.TempDir(), "target"), filepath.Join(t.TempDir(), "link")
	require.NoError(t, os.WriteFile(target, []byte("before"), 0o640))
	require.NoError(t, os.Symlink(target, link))
	next, err := Prepare(link, []byte("after"), 0o600)
	require.NoError(t, err)
	require.NoError(t, next.Replace())
	holds(t, target, "after", 0o640)
	holds(t, link, "after", 0o640)

	require.NoError(t, Write(link, []byte("own"), 0o600))
	holds(t, target, "after", 0o640)
	holds(t, link, "own", 0o600)
}

func TestWritersOfOnePathNeverLeaveAPartOfAFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	contents := make([][]byte, 8)
	for i := range contents {
		contents[i] = bytes.Repeat([]byte{'a' + byte(i)}, 1000*(i+1))
	}
	var writers sync.WaitGroup
	for _, content := range contents {
		writers.Go(func() {
			for range 5 {
				assert.NoError(t, Write(path, content, 0o600))
				assert.NoError(t, WriteShared(path, content))
				data, err := os.ReadFile(path)
				assert.NoError(t, err)
				assert.Contains(t, contents, data)
			}
		})
	}
	writers.Wait()
}

func TestAWriteLeavesTheFileOfAnotherWriterAlone(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	slow, err := Create(path)
	require.NoError(t, err)
	_, err = slow.WriteString("slow")
	require.NoError(t, err)
	require.NoError(t, WriteShared(path, []byte("fast")))
	require.NoError(t, slow.Finish())
	require.NoError(t, slow.Replace())
	holds(t, path, "slow", 0o600)
}

func TestAWriteRemovesOnlyAbandonedFilesOfItsPath(t *testing.T) {
	t.Chdir(t.TempDir())
	stalled, err := Create("file")
	require.NoError(t, err)
	require.NoError(t, stalled.Finish())
	others := []string{"file.tmp", ".file.1.tmp", temporaryName("file.2")}
	long := time.Now().Add(-Abandoned - time.Minute)
	for _, name := range append(others, stalled.Name()) {
		require.NoError(t, os.WriteFile(name, []byte("half"), 0o600))
		require.NoError(t, os.Chtimes(name, long, long))
	}

	require.NoError(t, WriteShared("file", []byte("whole")))
	require.ErrorIs(t, stalled.Replace(), fs.ErrNotExist)
	for _, name := range others {
		require.NoError(t, os.Remove(name))
	}
	holds(t, "file", "whole", 0o600)
}
