package guard

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestARequestThatMissesTheGuardsReportStillCountsAsAStop(t *testing.T) {
	for _, c := range []struct {
		signal  syscall.Signal
		after   time.Duration // the command's exit
		stopped bool
	}{{syscall.SIGTERM, time.Millisecond, true}, {syscall.SIGTERM, time.Minute, false}, {syscall.SIGABRT, 0, false}} {
		g := &Guard{done: make(chan struct{})}
		close(g.done)
		g.Signal(c.signal)
		g.outcome.ExitedAt = time.Duration(g.askedAt.Load()) - c.after
		assert.Equal(t, c.stopped, g.Outcome().Stopped, c)
	}
}
