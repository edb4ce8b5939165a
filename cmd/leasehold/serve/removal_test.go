package serve

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
)

func TestOnlyAnAskedStopExcusesANodeThatDidNotStart(t *testing.T) {
	full := errors.New("no space left on device")
	ctx, stop := context.WithCancel(t.Context())
	assert.Equal(t, full, unlessStopped(ctx, full, hclog.NewNullLogger()))
	stop()
	assert.Equal(t, full, unlessStopped(ctx, full, hclog.NewNullLogger()), "it failed by itself")
	assert.NoError(t, unlessStopped(ctx, fmt.Errorf("%w: %w", ctx.Err(), full), hclog.NewNullLogger()))
}

// The request for a node's removal may have been sent to that same node.
func TestANodeThatIsRemovedDoesNotWaitForTheRequestThatAsksForIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leaving := newRemoval()
		removed, answered := make(chan struct{}), make(chan struct{})
		go func() { // what the leader does
			leaving.leave(t.Context())
			close(removed)
		}()
		<-leaving.asked
		go func() { // the request
			<-removed
			close(answered)
		}()
		leaving.empty(func() { <-answered })
		<-removed
	})
}
