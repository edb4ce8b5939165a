package guard

import (
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// relay is the guard's handle on a process in the command's group that reports each SIGINT and SIGQUIT. A terminal sends them only to its
// foreground group, so the script that called lock would miss them. The zero value stands for no process.
type relay struct {
	pid     int // 0 once it has been reaped
	link    *os.File
	signals chan syscall.Signal // closed when the process has exited
}

// startRelay returns when the process has joined the group.
func startRelay(group int) (relay, error) {
	process, link, err := spawn(relayRole, []string{strconv.Itoa(group)})
	if err != nil {
		return relay{}, err
	}
	message := make([]byte, 1)
	if _, err := link.Read(message); err != nil {
		return relay{}, fmt.Errorf("failed to start the helper process %s: %w", relayRole, err)
	}
	signals := make(chan syscall.Signal)
	go func() {
		defer close(signals)
		for {
			if _, err := link.Read(message); err != nil {
				return
			}
			signals <- syscall.Signal(message[0])
		}
	}()
	return relay{process.Pid, link, signals}, nil
}

// stop reaps the process, and returns the signals that it has not reported yet. It waits for them for at most timeout.
func (r *relay) stop(timeout time.Duration) (last []syscall.Signal) {
	if r.signals != nil {
		_ = r.link.SetDeadline(time.Now().Add(timeout))
		_, _ = r.link.Write([]byte{0}) // fails if the process has exited
		for s := range r.signals {
			last = append(last, s)
		}
	}
	if r.pid != 0 {
		_ = unix.Kill(r.pid, syscall.SIGKILL)
		_, _ = unix.Wait4(r.pid, nil, 0, nil)
	}
	*r = relay{}
	return last
}

// reportSignals is the relay process. It writes a zero when it is ready, and then the number of each signal until it can read.
func reportSignals(link io.ReadWriter, group string) error {
	signal.Ignore()
	signals, reported := make(chan os.Signal, 16), make(chan struct{})
	signal.Notify(signals, syscall.SIGINT, syscall.SIGQUIT)
	id, err := strconv.Atoi(group)
	if err != nil {
		return err
	}
	if unix.Setpgid(0, id) != nil {
		return nil // the group was killed
	}
	_, _ = link.Write([]byte{0})
	go func() {
		defer close(reported)
		for s := range signals {
			_, _ = link.Write([]byte{byte(s.(syscall.Signal))})
		}
	}()
	// This is the main thread, which the kernel prefers for signals. So a signal that made the command exit is handled before the read
	// returns, and Stop waits until it is in the channel.
	_, _ = link.Read(make([]byte, 1))
	signal.Stop(signals)
	close(signals)
	<-reported
	return nil
}
