package deliver

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

const pollEvery = 50 * time.Millisecond

// terminal is the user's. It stays in line mode, so Ctrl-C signals this process and not only a host. It is read only while a prompt is
// shown, because ssh reads its own passwords there. A nil terminal ignores echo, readsPassword and close.
type terminal struct {
	in, out *os.File
	hidden  bool
}

func isTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// openTerminal returns nil unless the input is a terminal.
func openTerminal(in io.Reader) *terminal {
	if !isTerminal(in) {
		return nil
	}
	t := &terminal{in: in.(*os.File)}
	if t.out, _ = os.OpenFile("/dev/tty", os.O_WRONLY, 0); t.out == nil { // it is not the controlling terminal
		t.out = t.in
	}
	return t
}

// echo shows or hides what the user types.
func (t *terminal) echo(on bool) {
	if t == nil || t.hidden != on {
		return
	}
	stty := exec.Command("stty", map[bool]string{true: "echo", false: "-echo"}[on])
	if stty.Stdin = t.in; stty.Run() == nil {
		t.hidden = !on
	}
}

// readsPassword reports whether a program, such as ssh, hides what the user types.
func (t *terminal) readsPassword() bool {
	if t == nil {
		return false
	}
	stty := exec.Command("stty", "-a")
	stty.Stdin = t.in
	settings, _ := stty.Output() // without them, it does not
	return slices.Contains(strings.Fields(string(settings)), "-echo")
}

// line returns the line that the user has typed, "" if there is none yet. The end of the input is an empty line.
func (t *terminal) line() string {
	var ready unix.FdSet // poll does not work for terminals on macOS
	ready.Set(int(t.in.Fd()))
	if count, _ := unix.Select(int(t.in.Fd())+1, &ready, nil, nil, &unix.Timeval{}); count < 1 {
		return ""
	}
	text := make([]byte, 4096)
	if count, _ := t.in.Read(text); count > 0 {
		return string(text[:count])
	}
	return "\n"
}

// ask returns the answer to a question, "" if ctx ends first.
func (t *terminal) ask(ctx context.Context, question string) (answer string) {
	fmt.Fprint(t.out, question)
	for answer == "" && ctx.Err() == nil {
		time.Sleep(pollEvery)
		answer = t.line()
	}
	return answer
}

func (t *terminal) close() {
	if t.echo(true); t != nil && t.out != t.in {
		t.out.Close()
	}
}
