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
	assert.Equal(t, full, ignoreCancellation(ctx, full, hclog.NewNullLogger()))
	stop()
	assert.Equal(t, full, ignoreCancellation(ctx, full, hclog.NewNullLogger()), "it failed by itself")
	assert.NoError(t, ignoreCancellation(ctx, fmt.Errorf("%w: %w", ctx.Err(), full), hclog.NewNullLogger()))
}

// The request for a node's removal may have been sent to that same node.
func TestANodeThatIsRemovedDoesNotWaitForTheRequestThatAsksForIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leaving := newRemovalDrain()
		removed, answered := make(chan struct{}), make(chan struct{})
		go func() { // what the leader does
			leaving.requestAndWait(t.Context())
			close(removed)
		}()
		<-leaving.requested
		go func() { // the request
			<-removed
			close(answered)
		}()
		leaving.runDrain(func() { <-answered })
		<-removed
	})
}
