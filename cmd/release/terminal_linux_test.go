package main

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

const ctrlC = "\x03"

// terminal is a pseudo-terminal on the workstation, with one running script.
type terminal struct {
	s        *site
	script   string
	keyboard *os.File
	closed   chan struct{} // when no process has the terminal open
	awaited  int           // the length of the text that await has passed

	mu     sync.Mutex // guards screen
	screen []byte
}

// loginShell runs its arguments. Like an interactive shell, it survives Ctrl-C and outlives them, so no SIGHUP stops what they leave behind.
const loginShell = `trap : INT; "$@"; echo "[exit $?]"; exec sleep infinity <&- >&- 2>&-`

// onTerminal starts a script as try does, but on a terminal.
func (s *site) onTerminal(script string) *terminal {
	s.t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(s.t, err)
	require.NoError(s.t, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	require.NoError(s.t, err)
	device, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(s.t, err)
	defer device.Close()
	require.NoError(s.t, device.Chown(ann, ann))

	command := asAnn(s.t.Context(), append([]string{"bash", "-c", loginShell, "bash"}, shell(script)...)...)
	command.Stdin, command.Stdout, command.Stderr, command.SysProcAttr.Setctty = device, device, device, true
	command.Env = append(command.Env, "TERM=dumb")
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
	require.NoError(s.t, command.Start())
	t := &terminal{s: s, script: script, keyboard: keyboard, closed: make(chan struct{})}
	go func() {
		defer close(t.closed)
		_, _ = io.Copy(t, keyboard) // it ends with EIO
	}()
	s.t.Cleanup(func() { _ = command.Wait(); keyboard.Close() })
	return t
}

func (t *terminal) Write(text []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.screen = append(t.screen, text...)
	return len(text), nil
}

// text returns all output so far, including the echo of what was typed.
func (t *terminal) text() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.ReplaceAll(string(t.screen), "\r", "")
}

// await waits for output that matches a pattern and follows the previous match, and returns it.
func (t *terminal) await(pattern string) (match string) {
	t.s.t.Helper()
	expression := regexp.MustCompile(pattern)
	t.until("print "+pattern, func() bool {
		text := t.text()[t.awaited:]
		at := expression.FindStringIndex(text)
		if at != nil {
			match, t.awaited = text[at[0]:at[1]], t.awaited+at[1]
		}
		return at != nil
	})
	return match
}

// until waits for a condition while the script runs.
func (t *terminal) until(what string, done func() bool) {
	t.s.t.Helper()
	for deadline := time.After(3 * patience); !done(); {
		select {
		case <-t.closed:
			require.True(t.s.t, done(), "%s\nhas exited, and did not %s:\n%s", t.script, what, t.text())
			return
		case <-deadline:
			t.s.t.Fatalf("%s\ndoes not %s:\n%s", t.script, what, t.text())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (t *terminal) press(keys string) {
	t.s.t.Helper()
	_, err := t.keyboard.WriteString(keys)
	require.NoError(t.s.t, err)
}

const (
	sudoPrompt = `\[sudo\] password for ann[^:\n]*: `
	question   = `Continue\? \[y/N\]`
	exitLine   = `\[exit \d+\]\n`
)

// finish responds to prompts until the script and all that it started have exited. It returns the output and the exit status. replies are
// pairs of a pattern and the line to type. sudo's prompt and the question of a delivery fail the test unless they have a reply.
func (t *terminal) finish(replies ...string) (out string, status int) {
	t.s.t.Helper()
	patterns := []string{exitLine, sudoPrompt, question}
	for i := 0; i < len(replies); i += 2 {
		patterns = append(patterns, replies[i])
	}
	for {
		match := t.await(strings.Join(patterns, "|"))
		if digits, exited := strings.CutPrefix(match, "[exit "); exited {
			status, _ = strconv.Atoi(strings.TrimSuffix(digits, "]\n")) // exitLine matches only numbers
			break
		}
		t.press(t.reply(match, replies) + "\n")
	}
	select {
	case <-t.closed:
	case <-time.After(patience):
		t.s.t.Fatalf("%s\nhas left a process on the terminal:\n%s", t.script, t.text())
	}
	t.s.log(t.script+"  # on a terminal", t.text())
	return t.text(), status
}

func (t *terminal) reply(prompt string, replies []string) string {
	t.s.t.Helper()
	for i := 0; i < len(replies); i += 2 {
		if regexp.MustCompile(replies[i]).MatchString(prompt) {
			return replies[i+1]
		}
	}
	t.s.t.Fatalf("%s\nprompts unexpectedly:\n%s", t.script, t.text())
	return ""
}
