package process

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// Hangups returns a channel that receives SIGHUP, and keeps the signal from ending the process. While one is pending, further ones
// are dropped.
func Hangups() <-chan os.Signal {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	return signals
}

// OnHangup returns a task that calls do for each SIGHUP.
func OnHangup(signals <-chan os.Signal, do func()) func(context.Context) {
	return func(ctx context.Context) {
		for {
			select {
			case <-ctx.Done():
				return
			case <-signals:
				do()
			}
		}
	}
}
