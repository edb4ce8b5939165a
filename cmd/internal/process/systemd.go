package process

import (
	"context"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// checkEvery is the longest pause between two checks. It keeps the line in systemctl status current.
const checkEvery = 2 * time.Second

// Check returns a line for systemctl status, or an error if the process is stuck and needs a restart. Waiting for other machines is
// no error. A check that does not return counts as failed.
type Check func() (status string, stuck error)

// NotifySystemd tells systemd that the start is complete, and feeds its watchdog while check succeeds; see sd_notify(3). stop tells
// systemd that the process is stopping, which turns the watchdog off. Without NOTIFY_SOCKET it does nothing.
func NotifySystemd(ctx context.Context, check Check, logger hclog.Logger) (stop func()) {
	n := &notifier{socket: os.Getenv("NOTIFY_SOCKET"), logger: logger}
	if n.socket == "" {
		return func() {}
	}
	n.send("READY=1")
	stopChecks := Background(ctx, func(ctx context.Context) { n.run(ctx, check) })
	return func() {
		stopChecks()
		n.send("STOPPING=1\nSTATUS=stopping")
	}
}

// TellSystemdOfWait tells systemd, until stop is called, what the start waits for. While awaited returns a text, the unit's
// TimeoutStartSec does not run out: a restart would only begin the same wait again.
func TellSystemdOfWait(ctx context.Context, awaited func() string, logger hclog.Logger) (stop func()) {
	n := &notifier{socket: os.Getenv("NOTIFY_SOCKET"), logger: logger}
	if n.socket == "" {
		return func() {}
	}
	return Background(ctx, func(ctx context.Context) {
		for {
			if what := awaited(); what != "" {
				n.send("EXTEND_TIMEOUT_USEC=" + strconv.FormatInt(startAfterWait.Microseconds(), 10) + "\n" + statusLine(what))
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(checkEvery / 2):
			}
		}
	})
}

// startAfterWait is the time that the rest of a start gets after a wait. It equals TimeoutStartSec of the packaged unit.
const startAfterWait = 5 * time.Minute

// commandStart is the time that a command gets to begin feeding the watchdog. It equals systemd's default TimeoutStartSec.
const commandStart = 90 * time.Second

// StandBy tells systemd that the start is complete, and feeds its watchdog until handOver leaves that to a command. handOver does not block.
// StandBy does nothing unless this is a unit's main process: the variables may be inherited.
func StandBy(logger hclog.Logger) (handOver func()) {
	n := &notifier{socket: os.Getenv("NOTIFY_SOCKET"), logger: logger}
	if n.socket == "" || os.Getenv("SYSTEMD_EXEC_PID") != strconv.Itoa(os.Getpid()) {
		return func() {}
	}
	n.send("READY=1")
	limit := n.watchdogLimit()
	if limit == 0 {
		return func() {}
	}
	handedOver := make(chan struct{})
	go func() {
		for {
			n.send("WATCHDOG=1")
			select {
			case <-handedOver: // the watchdog is already running, whereas the command expects it to begin with its own READY=1
				n.send("WATCHDOG=1") // in the same message, it would undo the extension
				n.send("EXTEND_TIMEOUT_USEC=" + strconv.FormatInt(commandStart.Microseconds(), 10))
				return
			case <-time.After(limit / 4):
			}
		}
	}()
	return func() { close(handedOver) }
}

// notifier writes to systemd's socket. Only one goroutine at a time may use it.
type notifier struct {
	socket  string
	logger  hclog.Logger
	failing bool // the last message was not sent
}

func (n *notifier) run(ctx context.Context, check Check) {
	pause, alive := checkEvery, ""
	if limit := n.watchdogLimit(); limit > 0 {
		pause, alive = min(pause, limit/4), "WATCHDOG=1\n"
	}
	for wasStuck := false; ; {
		status, stuck := check()
		if stuck == nil {
			n.send(alive + statusLine(status))
		} else {
			if !wasStuck {
				n.logger.Warn("the process appears to be stuck; if this continues, the systemd watchdog will restart it", "error", stuck)
			}
			n.send(statusLine("stuck: " + stuck.Error()))
		}
		wasStuck = stuck != nil
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// watchdogLimit returns the unit's WatchdogSec, or 0 if systemd does not watch this process. RelaxTimers keeps the process ID.
func (n *notifier) watchdogLimit() time.Duration {
	text, pid := os.Getenv("WATCHDOG_USEC"), os.Getenv("WATCHDOG_PID")
	if text == "" || pid != "" && pid != strconv.Itoa(os.Getpid()) {
		return 0
	}
	limit, err := time.ParseDuration(text + "us")
	if err != nil || limit <= 0 {
		n.logger.Warn("ignoring WATCHDOG_USEC: it must be a positive number of microseconds", "value", text)
		return 0
	}
	return limit
}

// send connects for each message, because systemd may have been restarted since the last one.
func (n *notifier) send(message string) {
	conn, err := net.Dial("unixgram", n.socket)
	if err == nil {
		defer conn.Close()
		_ = conn.SetWriteDeadline(time.Now().Add(5 * time.Second)) // fails only on a closed connection
		_, err = conn.Write([]byte(message))
	}
	if err != nil && !n.failing {
		n.logger.Warn("cannot notify systemd at NOTIFY_SOCKET", "error", err)
	}
	n.failing = err != nil
}

// statusLine keeps text on one line, since each line of a message is an assignment. systemctl prints it to a terminal.
func statusLine(text string) string {
	return "STATUS=" + printable.Line(strings.ReplaceAll(text, "\n", "; "))
}
