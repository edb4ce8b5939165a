package deliver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// frameMark precedes and follows the output that is not for the user.
const frameMark = "\036"

// session is a running scp, ssh or shell.
type session struct {
	name     string
	out      io.Writer
	terminal *terminal
	patience time.Duration
	stalled  func() // is called if a frame takes longer than patience

	stop    context.CancelFunc
	input   io.WriteCloser
	output  chunks // closed when the process has exited
	exit    error  // valid once output is closed
	pending string // output that was not shown or returned yet
	printed string // the end of the output that was shown
}

// chunks is a writer whose reader can stop waiting.
type chunks chan string

func (c chunks) Write(data []byte) (int, error) {
	c <- strings.ReplaceAll(string(data), "\r", "") // a terminal adds them
	return len(data), nil
}

// start runs a command. If that fails, the session has exited with the error.
func start(ctx context.Context, d *Delivery, words ...string) *session {
	s := &session{name: words[0], out: d.Out, terminal: d.terminal, output: make(chunks)}
	s.patience, s.stalled = d.Timeout+d.Timeout/10, func() { d.revokeMeanwhile(ctx) } // after ssh's own ConnectTimeout
	running, stop := context.WithCancel(ctx)
	s.stop = stop
	command := exec.CommandContext(running, words[0], words[1:]...)
	command.Stdout, command.Stderr = s.output, s.output
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) } // ssh then restores the terminal
	command.WaitDelay = time.Second                                                  // a ControlPersist process keeps the pipes open
	s.input, s.exit = command.StdinPipe()
	go func() {
		defer close(s.output)
		if s.exit == nil {
			s.exit = command.Run()
		}
	}()
	return s
}

var errExited = errors.New("exited before the host reported a result")

// frame shows the output up to the next frame, and returns that. It passes the user's answers to prompts, and otherwise waits for a limit.
func (s *session) frame(ctx context.Context, limit time.Duration) (string, error) {
	defer s.terminal.echo(true)
	timeout, slow, poll := time.NewTimer(limit), time.NewTimer(s.patience), time.NewTicker(pollEvery)
	defer poll.Stop()
	for prompting := false; ; {
		text, rest, _ := strings.Cut(s.pending, frameMark)
		if text != "" {
			prompting = s.show(text)
		}
		if frame, after, complete := strings.Cut(rest, frameMark); complete {
			s.pending = after
			return frame, nil
		}
		s.pending = s.pending[len(text):]
		select {
		case chunk, running := <-s.output:
			if s.pending += chunk; !running && (s.exit == nil || errors.Is(s.exit, exec.ErrWaitDelay)) {
				return "", fmt.Errorf("%s %w", s.name, errExited)
			} else if !running {
				if s.terminal != nil && ctx.Err() == nil { // Ctrl-C can end ssh before it cancels ctx
					time.Sleep(4 * pollEvery)
				}
				return "", fmt.Errorf("%s: %w", s.name, cmp.Or(ctx.Err(), s.exit))
			}
		case <-poll.C:
			if prompting {
				s.send(s.terminal.line())
				timeout.Reset(limit)
			}
		case <-slow.C:
			if prompting || s.terminal.readsPassword() {
				slow.Reset(s.patience)
			} else {
				s.stalled()
				timeout.Reset(limit - s.patience)
			}
		case <-timeout.C:
			s.stop()
			s.close()
			return "", fmt.Errorf("%s: no response for %s; to wait longer, increase --timeout", s.name, limit)
		}
	}
}

// show prints output, and reports whether it ends in a prompt for the user.
func (s *session) show(text string) (prompting bool) {
	s.printed = s.printed[max(0, len(s.printed)-1024):] + text
	prompting = s.terminal != nil && !strings.HasSuffix(text, "\n")
	if s.terminal.echo(!prompting); prompting && !isTerminal(s.out) {
		fmt.Fprint(s.terminal.out, text)
	}
	fmt.Fprint(s.out, text)
	return prompting
}

// finish shows the remaining output, and returns nil if the command has succeeded.
func (s *session) finish(ctx context.Context, limit time.Duration) error {
	defer s.close()
	for {
		if _, err := s.frame(ctx, limit); errors.Is(err, errExited) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func (s *session) send(text string) {
	if s.input != nil && text != "" {
		_, _ = io.WriteString(s.input, text) // frame reports that the process has exited
	}
}

// close gives the process a moment to clean up, and waits until it has exited.
func (s *session) close() {
	defer s.stop()
	defer time.AfterFunc(3*time.Second, s.stop).Stop()
	if s.input != nil {
		s.input.Close()
	}
	for range s.output {
	}
}
