package lock

import (
	"net"
	"syscall"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// notifyUnit plays systemd for a unit with Type=notify and WatchdogSec.
func (s *scene) notifyUnit() {
	socket, err := net.ListenPacket("unixgram", "@"+s.lease)
	require.NoError(s.t, err)
	defer socket.Close()
	require.NoError(s.t, socket.SetDeadline(time.Now().Add(patience)))
	next := func() string {
		message := make([]byte, 4096)
		n, _, err := socket.ReadFrom(message)
		require.NoError(s.t, err)
		return string(message[:n])
	}
	unit := func(mainPID, line string) *process {
		return s.start(s.shell(`NOTIFY_SOCKET=@$LEASE WATCHDOG_USEC=200000 WATCHDOG_PID=$$ SYSTEMD_EXEC_PID=` + mainPID + ` exec leasehold lock $LEASE -- ` + line))
	}

	a := unit("1", "work A") // not the main process, so it sends nothing
	s.awaitWork("A")
	b := unit("$$", "work B")
	assert.Equal(s.t, []string{"READY=1", "WATCHDOG=1", "WATCHDOG=1", "WATCHDOG=1"}, []string{next(), next(), next(), next()})
	s.signal(syscall.SIGTERM, a.pid())
	message := next()
	for message == "WATCHDOG=1" {
		message = next()
	}
	assert.Equal(s.t, "EXTEND_TIMEOUT_USEC=90000000", message)

	s.awaitWorkUntil("B", s.awaitWork("B").at+3*tick)
	s.signal(syscall.SIGTERM, b.pid())
	b.status()
	_, err = socket.WriteTo([]byte("end"), socket.LocalAddr())
	require.NoError(s.t, err)
	assert.Equal(s.t, "end", next(), "only the command may feed the watchdog while it runs")
}
