package dev

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/leasehold/leasehold/cmd/internal/process"
)

// passHangups forwards SIGHUP to the nodes and the balancers, instead of letting it end dev and thereby them. If SIGHUP arrives
// because the terminal was closed, the returned context ends, since Ctrl-C cannot reach dev then. Under nohup SIGHUP stays ignored.
func (d *devCluster) passHangups(ctx context.Context) (_ context.Context, stop func()) {
	if signal.Ignored(syscall.SIGHUP) {
		return ctx, func() {}
	}
	began := hasTerminal()
	signals := process.Hangups()
	ctx, cancel := context.WithCancel(ctx)
	wait := process.Background(ctx, process.OnHangup(signals, func() {
		if began && !hasTerminal() {
			cancel()
			return
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		for _, p := range d.nodes {
			p.hangUp()
		}
		for _, p := range d.balancers {
			p.hangUp()
		}
	}))
	return ctx, func() { cancel(); wait() }
}

func (p *child) hangUp() {
	if p.running() {
		_ = p.cmd.Process.Signal(syscall.SIGHUP) // fails when it has just ended
	}
}

// hasTerminal reports whether this process still has a controlling terminal.
func hasTerminal() bool {
	file, err := os.Open("/dev/tty")
	if err != nil {
		return false
	}
	file.Close()
	return true
}
