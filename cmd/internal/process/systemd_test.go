package process

import (
	"errors"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// listenAsSystemd sets systemd's variables and returns a function that waits for the next message.
func listenAsSystemd(t *testing.T, limit string, pid int) (next func() string) {
	t.Chdir(t.TempDir()) // the path of a socket must be short
	conn, err := net.ListenPacket("unixgram", "notify")
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	t.Setenv("NOTIFY_SOCKET", "notify")
	t.Setenv("WATCHDOG_USEC", limit)
	t.Setenv("WATCHDOG_PID", strconv.Itoa(pid))
	return func() string {
		message := make([]byte, 4096)
		n, _, err := conn.ReadFrom(message)
		require.NoError(t, err)
		return string(message[:n])
	}
}

func TestSystemdWatchdogIsFedOnlyWhileTheCheckSucceeds(t *testing.T) {
	next := listenAsSystemd(t, "4000", os.Getpid())
	results := make(chan error)
	stop := NotifySystemd(t.Context(), func() (string, error) { return "two\nlines", <-results }, hclog.NewNullLogger())
	assert.Equal(t, "READY=1", next())
	for range 2 {
		results <- nil
		assert.Equal(t, "WATCHDOG=1\nSTATUS=two; lines", next())
		results <- errors.New("the cause")
		assert.Equal(t, "STATUS=stuck: the cause", next())
	}
	close(results)
	go stop()
	for !strings.HasPrefix(next(), "STOPPING=1\n") {
	}
}

func TestSystemdHearsAgainAndAgainWhatAStartWaitsFor(t *testing.T) {
	next := listenAsSystemd(t, "", 0)
	defer TellSystemdOfWait(t.Context(), func() string { return "the\ndisk" }, hclog.NewNullLogger())()
	for range 2 {
		assert.Equal(t, "EXTEND_TIMEOUT_USEC=300000000\nSTATUS=the; disk", next())
	}
}

func TestSystemdWatchdogThatIsOffOrForAnotherProcessIsNotFed(t *testing.T) {
	for limit, pid := range map[string]int{"": os.Getpid(), "soon": os.Getpid(), "-1": os.Getpid(), "4000": os.Getppid()} {
		next := listenAsSystemd(t, limit, pid)
		NotifySystemd(t.Context(), func() (string, error) { return "well", nil }, hclog.NewNullLogger())()
		assert.Equal(t, []string{"READY=1", "STATUS=well"}, []string{next(), next()}, limit)
	}
}

func TestSystemdSocketThatIsMissingIsLoggedOnce(t *testing.T) {
	t.Setenv("NOTIFY_SOCKET", t.TempDir()+"/missing")
	var log strings.Builder
	NotifySystemd(t.Context(), func() (string, error) { return "well", nil }, hclog.New(&hclog.LoggerOptions{Output: &log}))()
	assert.Equal(t, 1, strings.Count(log.String(), "cannot notify systemd"), log.String())
}

func TestSystemdStatusIsEscaped(t *testing.T) {
	assert.Equal(t, `STATUS=a\x1b\x00\u009b\u202e�; READY=1`, statusLine("a\x1b\x00\u009b\u202e\xff\nREADY=1"))
}
