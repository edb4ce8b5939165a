package hostconfig

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
)

// onTerminal runs a shell command on a new terminal. dialog has pairs of a prompt and what the user types after it.
func (s site) onTerminal(line string, dialog ...string) (out string, succeeded bool) {
	s.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	require.NoError(s, err)
	defer keyboard.Close()
	require.NoError(s, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	require.NoError(s, err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(s, err)
	command := exec.CommandContext(s.Context(), "sh", "-c", line)
	command.Stdin, command.Stdout, command.Stderr = terminal, terminal, terminal
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	require.NoError(s, command.Start())
	terminal.Close()
	var screen commandtest.Text
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		_, _ = io.Copy(&screen, keyboard) // it fails when the last process has exited
	}()
	for seen := 0; len(dialog) > 0; dialog = dialog[2:] {
		require.EventuallyWithT(s, func(c *assert.CollectT) { assert.Contains(c, screen.String()[seen:], dialog[0]) }, time.Minute, 10*time.Millisecond)
		seen += strings.Index(screen.String()[seen:], dialog[0]) + len(dialog[0])
		_, err = keyboard.WriteString(dialog[1])
		require.NoError(s, err)
	}
	<-closed
	return screen.String(), command.Wait() == nil
}

func TestTerminalShowsOneNextStep(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	out, ok := s.onTerminal("leasehold init --remove c")
	require.True(t, ok, out)
	assert.Equal(t, 1, strings.Count(out, "leasehold config deliver"), out)
}

func TestTerminalAsksAboutOneHostKeyAtATime(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("kubeconfig --user alice")
	s.run("pki revoke --user alice")
	// The user compares the key of a until c has the revocation. The key of b is unknown too.
	s.add("a.ssh", `until grep -q alice c/etc/leasehold/revoked.txt; do sleep 0.05; done; touch a.known`)
	s.add("b.ssh", `case $arguments in *StrictHostKeyChecking=yes*) exit 255;; esac; test -e a.known || touch overlapped`)
	out, ok := s.onTerminal("leasehold config deliver --timeout 1s")
	require.True(t, ok, out)
	assert.NoFileExists(t, "overlapped")
	assert.True(t, s.revokes("b", "alice"))
}

func TestTerminalAsksBeforeAnyoneLosesAPermission(t *testing.T) {
	skip.Slow(t)
	s := newConnectedSite(t)
	s.run("kubeconfig --user alice")
	s.add("pki/config/rights/team.yaml", binding("app"))
	s.run("config bundle")
	s.add("b.sudo", `test -e cached || { printf 'Password: ' >&3; read -r typed; echo >&3; test "$typed" = secret || exit; touch cached; }`)
	s.add("b.ssh", "exec 3>&1")
	out, ok := s.onTerminal("leasehold config deliver && stty -a", "Password: ", "secret\n")
	require.True(t, ok, out)
	assert.NotContains(t, out, "secret")
	assert.Contains(t, out, " echo ", "typing is visible again")

	s.sh("rm pki/config/rights/team.yaml")
	s.run("pki revoke --user alice")
	before := s.installed()
	_, ok = s.onTerminal("leasehold config deliver", "Continue? [y/N] ", "\x03")
	assert.False(t, ok)
	assert.Equal(t, before, s.installed())
	_, ok = s.onTerminal("leasehold config deliver >log 2>&1", `user "app" loses`, "", "Continue? [y/N] ", "\n")
	assert.False(t, ok)
	assert.FileExists(t, "a/etc/leasehold/rights/team.yaml")
	assert.True(t, s.revokes("a", "alice"))
	out, ok = s.onTerminal("leasehold config deliver", "Continue? [y/N] ", "y\n")
	assert.True(t, ok, out)
	assert.NoFileExists(t, "a/etc/leasehold/rights/team.yaml")
}
