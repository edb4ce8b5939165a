package process

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Background runs a long task until stop is called. stop waits until the task has returned. The task gets the values of ctx but
// not its cancellation, because a node still needs the task while it stops.
func Background(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// ReadGrace is enough for reading small files.
const ReadGrace = time.Second

// StopWithin wraps stop so that it waits no longer than grace: a task that hangs on a disk or a mount must not keep the process
// from exiting.
func StopWithin(stop func(), grace time.Duration, task string, logger hclog.Logger) func() {
	return func() {
		ended := make(chan struct{})
		go func() { defer close(ended); stop() }()
		select {
		case <-ended:
		case <-time.After(grace):
			logger.Error("exiting without waiting for a background task that is blocked on disk I/O", "task", task)
		}
	}
}
