package main

import (
	"crypto/rand"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// nobody owns no file, like a DynamicUser.
var nobody = &syscall.Credential{Uid: 65534, Gid: 65534}

// service is a process that was started as an installed unit describes it, without the unit's sandbox.
type service struct {
	*exec.Cmd
	ready atomic.Bool
	last  atomic.Value // the last message to systemd, a string
}

// startUnit starts a unit's command with further flags, and waits for READY=1.
func startUnit(t *testing.T, unit string, flags ...string) *service {
	t.Helper()
	setting := func(key string) string {
		return sh(t, `sed -n "s/^$1=//p" /usr/lib/systemd/system/$2.service`, key, unit)
	}
	require.Equal(t, "notify", setting("Type"))
	require.NotEmpty(t, setting("WatchdogSec"))
	user := *nobody
	if setting("DynamicUser") != "yes" {
		_, err := fmt.Sscan(sh(t, `id -u "$1"; id -g "$1"`, setting("User")), &user.Uid, &user.Gid)
		require.NoError(t, err)
		require.NotZero(t, user.Uid)
	}
	script := "export WATCHDOG_PID=$$; exec " + setting("ExecStart") + " " + strings.Join(flags, " ")
	if file := setting("EnvironmentFile"); file != "" {
		script = ". " + file + "; " + script
	}
	address := "@" + rand.Text()
	socket, err := net.ListenPacket("unixgram", address)
	require.NoError(t, err)
	s := &service{Cmd: exec.CommandContext(t.Context(), "sh", "-ec", script)}
	s.Dir, s.Stderr, s.SysProcAttr = "/", t.Output(), &syscall.SysProcAttr{Credential: &user}
	s.Env = []string{"NOTIFY_SOCKET=" + address, "WATCHDOG_USEC=400000"}
	require.NoError(t, s.Start())
	t.Cleanup(func() { _ = s.Wait(); socket.Close() })
	go s.listen(socket)
	require.Eventually(t, s.ready.Load, patience, 10*time.Millisecond, "%s sent no READY=1", unit)
	return s
}

func (s *service) listen(socket net.PacketConn) {
	message := make([]byte, 4096)
	for {
		n, _, err := socket.ReadFrom(message)
		if err != nil {
			return
		}
		s.last.Store(string(message[:n]))
		if string(message[:n]) == "READY=1" {
			s.ready.Store(true)
		}
	}
}

// await waits until the last message matches pattern.
func (s *service) await(t *testing.T, pattern string) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) { assert.Regexp(t, pattern, s.last.Load()) }, patience, 10*time.Millisecond)
}

func (s *service) stop(t *testing.T) {
	t.Helper()
	require.NoError(t, s.Process.Signal(syscall.SIGTERM))
	s.await(t, "^STOPPING=1\n")
	require.NoError(t, s.Wait())
}
