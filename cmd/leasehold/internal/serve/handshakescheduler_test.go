package serve

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheOldestHandshakeGetsEveryOtherTurnOnlyInAShortQueue(t *testing.T) {
	for waited, want := range map[time.Duration][]int{3 * time.Second: {2, 0, 1}, 5 * time.Second: {2, 1, 0}} {
		synctest.Test(t, func(t *testing.T) {
			turns, order := newHandshakeScheduler(1), make(chan int, 3)
			first, err := turns.acquire(handshakeSource{}, nil)
			require.NoError(t, err)
			for i := range 3 {
				go func() {
					own, _ := turns.acquire(handshakeSource{}, nil)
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

// turnsOf queues a handshake for each letter, which is its source. It returns their places in the queue in the order of their turns.
func turnsOf(t *testing.T, letters string, waited time.Duration) (order []int) {
	synctest.Test(t, func(t *testing.T) {
		turns := newHandshakeScheduler(1)
		first, err := turns.acquire(handshakeSource{}, nil)
		require.NoError(t, err)
		var all sync.WaitGroup
		for i, letter := range letters {
			all.Go(func() {
				if own, err := turns.acquire(handshakeSource{helloSize: int(letter)}, nil); assert.NoError(t, err) {
					order = append(order, i)
					turns.returnSlot(own)
				}
			})
			time.Sleep(time.Millisecond)
		}
		time.Sleep(waited)
		turns.returnSlot(first)
		all.Wait()
		assert.Empty(t, turns.waitingBySource)
	})
	return order
}

func TestTheNewestOfManyGivesEveryOtherTurnToTheSourceWithTheFewest(t *testing.T) {
	flood := strings.Repeat("f", 20)
	letters := flood + "aabc" + flood // 20 to 23 are not the flood's
	assert.Equal(t, []int{23, 43, 22, 42, 21, 41, 20, 40, 39}, turnsOf(t, letters, 5*time.Second)[:9])
	assert.Equal(t, []int{23, 0, 43, 1, 22, 2, 42, 3, 21}, turnsOf(t, letters, time.Second)[:9], "the oldest keeps its share of a short queue")
}

func TestOnlyASourceWithManyHandshakesSharesAndOnlyWithAMuchSmallerOne(t *testing.T) {
	for _, c := range []struct {
		other, newest int
		shares        bool
	}{{1, 15, false}, {1, 16, true}, {15, 16, true}, {16, 32, false}, {100, 200, false}, {20, 200, true}} {
		order := turnsOf(t, strings.Repeat("o", c.other)+strings.Repeat("n", c.newest), 5*time.Second)
		assert.Equal(t, c.shares, order[0] < c.other, "%+v", c)
	}
}

// The node computes 250 handshakes a second, and the flood opens 500 connections.
func TestAFloodOfConnectionsDoesNotKeepOtherSourcesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := newHandshakeScheduler(1)
		var all sync.WaitGroup
		var refused [2]atomic.Int32
		connect := func(who int) {
			all.Go(func() {
				own, err := turns.acquire(handshakeSource{helloSize: who}, nil)
				if err != nil {
					refused[who].Add(1)
					return
				}
				time.Sleep(time.Millisecond)
				turns.release(own)
			})
			time.Sleep(time.Millisecond / 2)
		}
		for i := range 8000 {
			if i%100 == 0 {
				connect(1)
			}
			connect(0)
			time.Sleep(3 * time.Millisecond / 2)
		}
		all.Wait()
		time.Sleep(time.Second) // the last rest
		assert.Positive(t, refused[0].Load(), "the flood did not overload the node")
		assert.Zero(t, refused[1].Load())
		assert.Empty(t, turns.waitingBySource)
	})
}

func TestAHandshakeLeavesTheQueueWithItsConnectionOrItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns, closed := newHandshakeScheduler(1), make(chan struct{})
		first, _ := turns.acquire(handshakeSource{}, nil)
		close(closed)
		_, err := turns.acquire(handshakeSource{}, closed)
		assert.ErrorIs(t, err, net.ErrClosed)
		_, err = turns.acquire(handshakeSource{}, nil)
		assert.ErrorIs(t, err, errHandshakeQueueTimeout)
		turns.release(first)
		_, err = turns.acquire(handshakeSource{}, nil)
		assert.NoError(t, err, "the turn went to a handshake that had left")
	})
}

// crowd starts 5,000 handshakes of 0.5 ms at once, and returns how many get a turn. The first read barrier takes usual, and the others later.
func crowd(t *testing.T, usual, later time.Duration) (served int) {
	synctest.Test(t, func(t *testing.T) {
		turns := newHandshakeScheduler(1)
		turns.setReadBarrier(func(ctx context.Context) error {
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
				if own, err := turns.acquire(handshakeSource{}, nil); err == nil {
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
	healthy := crowd(t, time.Millisecond, time.Millisecond)
	assert.Less(t, crowd(t, time.Millisecond, 100*time.Millisecond), healthy/5, "Raft is short of CPU time")
	assert.Greater(t, crowd(t, 100*time.Millisecond, 100*time.Millisecond), healthy/3, "the nodes are far apart")
	assert.Greater(t, crowd(t, time.Hour, time.Hour), 100, "there is no quorum")
}
