package serve

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func pidFileWith(t *testing.T, contents string) (path string) {
	path = filepath.Join(t.TempDir(), "pid")
	require.NoError(t, os.WriteFile(path, []byte(contents), 0o600))
	return path
}

func assertContents(t *testing.T, path, want string) {
	t.Helper()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	assert.Equal(t, want, string(data))
}

func TestAPIDFileBlocksAStartOnlyWhileItsNodeRuns(t *testing.T) {
	path := pidFileWith(t, "123456789\n")
	first, err := openPIDFile(path)
	require.NoError(t, err)
	require.NoError(t, first.claim())

	_, err = openPIDFile(path)
	assert.ErrorIs(t, err, errPIDFileLocked)
	first.close()
	assertContents(t, path, fmt.Sprintln(os.Getpid()))

	second, err := openPIDFile(path)
	require.NoError(t, err)
	defer second.close()
	assert.NoError(t, second.claim())
}

func TestANodeWhosePortIsInUseLeavesThePIDFileUnchanged(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	path := pidFileWith(t, "42\n")
	pid, err := openPIDFile(path)
	require.NoError(t, err)
	defer pid.close()

	config := Config{Listen: taken.Addr().String(), PeerListen: taken.Addr().String(), DataDir: t.TempDir()}
	assert.ErrorIs(t, serve(t.Context(), config, pid, nil, hclog.NewNullLogger()), syscall.EADDRINUSE)
	assertContents(t, path, "42\n")
}

func TestAnotherFileIsNotTakenForAPIDFile(t *testing.T) {
	path := pidFileWith(t, "id: n1\n")
	_, err := openPIDFile(path)
	assert.ErrorContains(t, err, "something other than a process ID")
	assertContents(t, path, "id: n1\n")
}

func TestThePIDFileStaysLockedAcrossARestartInPlace(t *testing.T) {
	t.Setenv(pidFileVariable, "")
	path := pidFileWith(t, "")
	before, err := openPIDFile(path)
	require.NoError(t, err)
	require.NoError(t, before.claim())
	before.keepAcrossRestart()
	flags, err := unix.FcntlInt(before.file.Fd(), unix.F_GETFD, 0)
	require.NoError(t, err)
	assert.Zero(t, flags&unix.FD_CLOEXEC)

	// As after exec, leave the descriptor open without an os.File.
	kept, err := syscall.Dup(int(before.file.Fd()))
	require.NoError(t, err)
	before.close()
	t.Setenv(pidFileVariable, fmt.Sprintf("%d %d", os.Getpid(), kept))

	after, err := openPIDFile(path)
	require.NoError(t, err)
	defer after.close()
	require.NoError(t, after.claim())
	_, err = openPIDFile(path)
	assert.ErrorIs(t, err, errPIDFileLocked)
}
