//go:build go1.25

package leaselock

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestWorkWhoseReturnIsSeenAfterALongPauseHasLostTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &candidate{timings: timingsFor(0), sent: time.Now()}
		returned := make(chan error) // without a buffer, it pauses awaitReturn
		go func() {
			returned <- nil
			time.Sleep(c.duration)
			<-returned
		}()
		assert.False(t, c.awaitReturn(returned, nil))
	})
}
