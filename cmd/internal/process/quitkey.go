package process

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

const (
	quitKey  = 'q'
	keyEvery = 100 * time.Millisecond // how often the terminal's settings and the context are checked
)

// UntilQuitKey returns a context that ends when the user presses q, if standard input and out are terminals. The caller must call
// restore before the process ends.
//
// The terminal stays in line mode with echo, and only takes q for a line end. So it is usable even after SIGKILL.
func UntilQuitKey(ctx context.Context, out io.Writer) (_ context.Context, restore func()) {
	screen, isFile := out.(*os.File)
	if !isFile || !term.IsTerminal(int(screen.Fd())) || !term.IsTerminal(unix.Stdin) {
		return ctx, func() {}
	}
	ctx, quit := signal.NotifyContext(ctx, syscall.SIGHUP, syscall.SIGQUIT)
	return ctx, Background(ctx, func(ctx context.Context) {
		defer quit()
		var former *uint8
		for ctx.Err() == nil {
			was, inForeground := setLineEnd(quitKey) // each time, because a shell resets it when the job is stopped
			if !inForeground {
				time.Sleep(keyEvery)
				continue
			}
			if former == nil {
				former = &was
			}
			if quitPressed() {
				break
			}
		}
		if former != nil {
			setLineEnd(*former)
		}
	})
}

// setLineEnd sets the terminal's additional line end and returns the former one. A job in the background leaves the terminal alone.
func setLineEnd(key uint8) (former uint8, done bool) {
	if group, err := unix.IoctlGetInt(unix.Stdin, unix.TIOCGPGRP); err == nil && group != syscall.Getpgrp() {
		return 0, false
	}
	settings, err := unix.IoctlGetTermios(unix.Stdin, getTermios)
	if err != nil {
		return 0, false
	}
	former, settings.Cc[unix.VEOL] = settings.Cc[unix.VEOL], key
	return former, former == key || unix.IoctlSetTermios(unix.Stdin, setTermios, settings) == nil
}

// quitPressed waits for a line for up to keyEvery. It uses select, because the poll of macOS does not support terminals.
func quitPressed() bool {
	var readable unix.FdSet
	readable.Set(unix.Stdin)
	timeout := unix.NsecToTimeval(keyEvery.Nanoseconds())
	if n, err := unix.Select(unix.Stdin+1, &readable, nil, nil, &timeout); err != nil || n == 0 {
		return false
	}
	line := make([]byte, 4096)
	n, _ := unix.Read(unix.Stdin, line) // a terminal that is gone fails the next setLineEnd
	return bytes.IndexByte(line[:max(n, 0)], quitKey) >= 0
}
