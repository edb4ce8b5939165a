package admin

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var errStarting = errors.New("the node is starting")

// opening is a node that is starting.
func opening(context.Context) ([]Node, error) { return nil, errStarting }

// The system limits the path of a socket to about a hundred bytes, but the path of a data directory may be longer.
func TestADataDirectoryWithALongPathIsAskedToo(t *testing.T) {
	for _, name := range []string{"data", strings.Repeat("d", 200)} {
		dir := filepath.Join(t.TempDir(), name)
		require.NoError(t, os.Mkdir(dir, 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, statusSocket), nil, 0o600)) // left by a process that was killed
		_, err := AskLocally(t.Context(), dir)
		require.ErrorContains(t, err, "no node is running with "+dir)

		stop := ServeLocally(dir, opening, hclog.NewNullLogger())
		_, err = AskLocally(t.Context(), dir)
		require.ErrorContains(t, err, "503: "+errStarting.Error())
		stop()
		assert.NoFileExists(t, filepath.Join(dir, statusSocket))
	}
}

// A new process may hold the data directory while the former one is still ending.
func TestAnEndingNodeLeavesTheStatusOfTheNextOneAlone(t *testing.T) {
	dir := t.TempDir()
	stopFormer := ServeLocally(dir, opening, hclog.NewNullLogger())
	stopNext := ServeLocally(dir, opening, hclog.NewNullLogger())
	stopFormer()
	_, err := AskLocally(t.Context(), dir)
	require.ErrorContains(t, err, "503: "+errStarting.Error())
	stopNext()
	assert.NoFileExists(t, filepath.Join(dir, statusSocket))
}

func TestAFileInThePlaceOfTheSocketStays(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, statusSocket), []byte("notes"), 0o600))
	ServeLocally(dir, opening, hclog.NewNullLogger())()
	assert.FileExists(t, filepath.Join(dir, statusSocket))
}

func TestARunningNodeWithoutASocketMayHaveFailedToCreateIt(t *testing.T) {
	dir := t.TempDir()
	lock, err := os.Create(filepath.Join(dir, "lock"))
	require.NoError(t, err)
	defer lock.Close()
	require.NoError(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	_, err = AskLocally(t.Context(), dir)
	assert.ErrorContains(t, err, "failed to create the socket")
}
