package e2e

import (
	"bufio"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// TestHangupsEndNobody sends SIGHUP to dev, which passes it on to its node and its balancer.
func TestHangupsEndNobody(t *testing.T) {
	t.Parallel()
	undoNohup()
	c := newCluster(t, t.TempDir(), devtest.Ports(t))
	c.size = 1
	c.start()
	node := c.pid(1)
	for times := range 2 {
		require.NoError(t, c.dev.Command.Process.Signal(syscall.SIGHUP))
		require.Eventually(t, func() bool {
			return strings.Count(c.file("node-1", "log"), "SIGHUP: reloading certificates") == times+1 &&
				strings.Count(c.file("balancer", "log"), "reloaded the CA file") == times+1
		}, patience, 10*time.Millisecond)
	}
	require.Equal(t, node, c.pid(1))
	require.NotContains(t, c.said(), "exited")
	c.stop()
}

// TestDevStopsWhenItsTerminalCloses gives dev a terminal of its own. If the cluster outlived it, Ctrl-C could not stop the cluster.
func TestDevStopsWhenItsTerminalCloses(t *testing.T) {
	t.Parallel()
	undoNohup()
	terminal, end := openTerminal(t)
	dir := t.TempDir()
	dev := exec.Command(leasehold, "dev", "--dir", dir, "--base-port", strconv.Itoa(devtest.Ports(t)), "--nodes", "1")
	dev.Stdin, dev.Stdout, dev.Stderr = end, end, end
	dev.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	running := devtest.Start(t, dev)
	require.NoError(t, end.Close())

	said := bufio.NewScanner(terminal)
	for said.Scan() && !strings.HasPrefix(said.Text(), "ready") {
	}
	require.NoError(t, said.Err())
	require.FileExists(t, filepath.Join(dir, "node-1", "pid"))
	require.NoError(t, terminal.Close())
	select {
	case <-running.Ended:
	case <-time.After(patience):
		require.FailNow(t, "dev outlives its terminal")
	}
	require.NoFileExists(t, filepath.Join(dir, "node-1", "pid"), "the node has stopped too")
}

// undoNohup lets child processes receive SIGHUP when the tests run under nohup. They inherit an ignored signal, but not a caught one.
func undoNohup() {
	if signal.Ignored(syscall.SIGHUP) {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
}

// openTerminal returns both ends of a new pseudo-terminal, the second for a process.
func openTerminal(t *testing.T) (terminal, end *os.File) {
	t.Helper()
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Skip("no pseudo-terminals here: ", err)
	}
	conn, err := terminal.SyscallConn()
	require.NoError(t, err)
	var number, unlock uint32
	require.NoError(t, conn.Control(func(fd uintptr) {
		_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, fd, syscall.TIOCSPTLCK, uintptr(unsafe.Pointer(&unlock)))
		require.Zero(t, errno)
		_, _, errno = syscall.Syscall(syscall.SYS_IOCTL, fd, syscall.TIOCGPTN, uintptr(unsafe.Pointer(&number)))
		require.Zero(t, errno)
	}))
	end, err = os.OpenFile("/dev/pts/"+strconv.Itoa(int(number)), os.O_RDWR|syscall.O_NOCTTY, 0)
	require.NoError(t, err)
	return terminal, end
}
