package process

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestTheKeyQOrASignalEndsAWatchAndTheTerminalIsAsBefore(t *testing.T) {
	if os.Getenv("AWAIT_KEY") != "" {
		ctx, restore := UntilQuitKey(t.Context(), os.Stdout)
		<-ctx.Done()
		restore()
		return
	}
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Skip("no terminals: ", err)
	}
	defer keyboard.Close()
	fd := int(keyboard.Fd())
	require.NoError(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	require.NoError(t, err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	require.NoError(t, err)
	defer terminal.Close()
	settings := func() unix.Termios {
		now, err := unix.IoctlGetTermios(fd, getTermios)
		assert.NoError(t, err)
		return *now
	}
	before := settings()
	for _, signal := range []os.Signal{nil, syscall.SIGHUP, syscall.SIGQUIT} {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run", t.Name(), "-test.timeout=1m")
		child.Env, child.Stdin, child.Stdout = append(os.Environ(), "AWAIT_KEY=1"), terminal, terminal
		require.NoError(t, child.Start())
		require.Eventually(t, func() bool { return settings() != before }, time.Minute, 10*time.Millisecond)
		if signal == nil {
			_, err = keyboard.WriteString("abq")
		} else {
			err = child.Process.Signal(signal)
		}
		require.NoError(t, err)
		require.NoError(t, child.Wait(), signal)
		assert.Equal(t, before, settings(), signal)
	}
}
