package serve

import (
	"context"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheOldestHandshakeGetsEveryOtherTurnOnlyInAShortQueue(t *testing.T) {
	for waited, want := range map[time.Duration][]int{3 * time.Second: {2, 0, 1}, 5 * time.Second: {2, 1, 0}} {
		synctest.Test(t, func(t *testing.T) {
			turns, order := newTurns(1), make(chan int, 3)
			first, err := turns.take(nil)
			require.NoError(t, err)
			for i := range 3 {
				go func() {
					own, _ := turns.take(nil)
					order <- i
					turns.release(own)
				}()
				synctest.Wait()
			}
			time.Sleep(waited)
			turns.release(first)
			assert.Equal(t, want, []int{<-order, <-order, <-order}, "after %s", waited)
		})
	}
}

func TestAHandshakeLeavesTheQueueWithItsConnectionOrItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns, closed := newTurns(1), make(chan struct{})
		first, _ := turns.take(nil)
		close(closed)
		_, err := turns.take(closed)
		assert.ErrorIs(t, err, net.ErrClosed)
		_, err = turns.take(nil)
		assert.ErrorIs(t, err, errCrowded)
		turns.release(first)
		_, err = turns.take(nil)
		assert.NoError(t, err, "the turn went to a handshake that had left")
	})
}

// crowd starts 5,000 handshakes of 0.5 ms at once, and returns how many get a turn. The first read barrier takes usual, and the others later.
func crowd(t *testing.T, usual, later time.Duration) (served int) {
	synctest.Test(t, func(t *testing.T) {
		turns := newTurns(1)
		turns.yieldTo(func(ctx context.Context) error {
			defer func() { usual = later }()
			select {
			case <-time.After(usual):
			case <-ctx.Done():
			}
			return ctx.Err()
		})
		var all sync.WaitGroup
		for range 5000 {
			all.Go(func() {
				if own, err := turns.take(nil); err == nil {
					served++
					time.Sleep(time.Millisecond / 2)
					turns.release(own)
				}
			})
		}
		all.Wait()
		time.Sleep(time.Second) // the last barrier
	})
	return served
}

func TestHandshakesYieldToRaft(t *testing.T) {
	skipIfShort(t)
	healthy := crowd(t, time.Millisecond, time.Millisecond)
	assert.Less(t, crowd(t, time.Millisecond, 100*time.Millisecond), healthy/5, "Raft is short of CPU time")
	assert.Greater(t, crowd(t, 100*time.Millisecond, 100*time.Millisecond), healthy/3, "the nodes are far apart")
	assert.Greater(t, crowd(t, time.Hour, time.Hour), 100, "there is no quorum")
}
