package proxy

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// fleet is two ready nodes. The first has an elector, and 1,500 hosts that renew every 10 s. Each context ends when its client is cut.
type fleet struct {
	*backends
	a, b    *backend
	elector *client
	hosts   []*client // longest silent first
	open    map[*client]context.Context
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{open: map[*client]context.Context{}}
	f.backends, f.a, f.b, _ = twoBackends(t, 0)
	connect := func() *client {
		ctx, cut := context.WithCancel(t.Context())
		c := &client{Conn: talker{}, accepted: time.Now(), cut: cut}
		f.open[c] = ctx
		require.True(t, f.a.hold(c))
		return c
	}
	f.elector = connect()
	for range 1500 {
		f.hosts = append(f.hosts, connect())
	}
	time.Sleep(10 * time.Second)
	for i, host := range f.hosts {
		time.Sleep(10 * time.Second / 1500)
		host.speak()
		host.pause.Store(int64(10 * time.Second))
		if host.answer(); i%300 == 0 {
			f.elector.speak()
		}
	}
	f.report(f.a, ready, "")
	return f
}

func (f *fleet) cut(clients ...*client) (n int) {
	synctest.Wait()
	for _, c := range clients {
		if f.open[c].Err() != nil {
			n++
		}
	}
	return n
}

func TestElectorsLeaveAFrozenNodeFirstAndHostsGradually(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.report(f.a, dead, "")
		assert.Equal(t, 1, f.cut(f.elector))
		assert.Zero(t, f.cut(f.hosts...))
		time.Sleep(time.Second)
		assert.Equal(t, 10*maxBatch, f.cut(f.hosts...))
		assert.Zero(t, f.cut(f.hosts[:100]...), "they cannot reconnect before they renew")
		assert.Equal(t, 250, f.cut(f.hosts[150:400]...), "the next to renew go first")

		f.report(f.a, ready, "")
		time.Sleep(time.Minute)
		assert.Equal(t, 10*maxBatch, f.cut(f.hosts...), "a node that recovers keeps the rest")
	})
}

func TestHostsLeaveMoreSlowlyWhileHandshakesQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.b.inProgress.Store(1000)
		f.report(f.a, dead, "")
		time.Sleep(headStart)
		assert.Zero(t, f.cut(f.hosts...), "the electors' handshakes are in that queue")
		time.Sleep((longestEvacuation - headStart) / 2)
		assert.InDelta(t, 750, f.cut(f.hosts...), 100)
		time.Sleep((longestEvacuation - headStart) / 2)
		assert.Equal(t, 1500, f.cut(f.hosts...))
		time.Sleep(time.Second) // the last sweep
	})
}

func TestHostsLearnGraduallyThatTheirNodeWasKilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		time.Sleep(orderlyClose)
		for c, ctx := range f.open {
			go func() { f.awaitTurn(ctx, f.a, c); c.cut() }()
		}
		assert.Equal(t, 1, f.cut(f.elector))
		assert.Zero(t, f.cut(f.hosts...))
		time.Sleep(longestEvacuation)
		assert.Equal(t, 1500, f.cut(f.hosts...), "even if no health check fails")
	})
}

// killAll fails both nodes, and closes the first one's connections.
func (f *fleet) killAll() {
	time.Sleep(orderlyClose)
	f.report(f.b, closed, "")
	f.report(f.a, closed, "")
	for c, ctx := range f.open {
		go func() { f.awaitTurn(ctx, f.a, c); c.cut() }()
	}
}

func TestHostsReconnectGraduallyOnlyAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.killAll()
		assert.Equal(t, 1, f.cut(f.elector))
		time.Sleep(20 * time.Second)
		assert.Zero(t, f.cut(f.hosts...), "no node could take them")
		f.b.inProgress.Store(1000)
		f.report(f.b, ready, "")
		time.Sleep(headStart)
		assert.Zero(t, f.cut(f.hosts...), "the electors' handshakes come first")
		time.Sleep(longestEvacuation - headStart)
		assert.Equal(t, 1500, f.cut(f.hosts...))
		time.Sleep(time.Second) // the last sweep
	})
}

func TestMoreHandshakesMayQueueAfterAnOutageThanAfterAnElection(t *testing.T) {
	for name, c := range map[string]struct {
		noneReady        time.Duration
		restarted, queue bool
	}{
		"an outage":                      {5 * time.Second, true, true},
		"a long election":                {5 * time.Second, false, false},
		"an election and a fast restart": {time.Second, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t)
			f.killAll()
			time.Sleep(c.noneReady + sweepEvery/2)
			f.b.inProgress.Store(queueAfterOutage / 2)
			if f.report(f.b, ready, ""); c.restarted {
				f.report(f.a, ready, "")
			}
			time.Sleep(headStart)
			assert.Zero(t, f.cut(f.hosts...), "%s: the electors' handshakes come first", name)
			time.Sleep(10 * sweepEvery)
			assert.Equal(t, c.queue, f.cut(f.hosts...) == 10*maxBatch, name)
			time.Sleep(longestEvacuation)
			f.a.mu.Lock()
			defer f.a.mu.Unlock()
			assert.Zero(t, f.a.paused, "%s: the next evacuation starts afresh", name)
		})
	}
}

func TestElectorsReconnectFirstAfterNodesFailedOneAfterAnother(t *testing.T) {
	for _, gap := range []time.Duration{headStart / 2, 2 * headStart} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t)
			f.b.inProgress.Store(queueAfterOutage / 2)
			f.killAll()
			f.report(f.b, ready, "")
			time.Sleep(gap + sweepEvery/2)
			f.report(f.b, closed, "")
			time.Sleep(5 * time.Second)
			before := f.cut(f.hosts...)
			f.report(f.a, ready, "")
			time.Sleep(headStart)
			assert.Equal(t, before, f.cut(f.hosts...), gap)
			time.Sleep(longestEvacuation)
			assert.Equal(t, 1500, f.cut(f.hosts...), gap)
		})
	}
}

func TestHostsLearnOfALongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.killAll()
		time.Sleep(longestPause + longestEvacuation)
		assert.Equal(t, 1500, f.cut(f.hosts...))
	})
}

func TestAHostLearnsAtOnceOfAnOrderlyClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		host := f.hosts[0]
		host.answer() // close_notify
		go func() { f.awaitTurn(f.open[host], f.a, host); host.cut() }()
		assert.Equal(t, 1, f.cut(host))
		time.Sleep(longestEvacuation)
	})
}

func TestADrainThatIsCancelledAsItBeginsCutsNoClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, a, _, cut := twoBackends(t, 0)
		s.report(a, unready, "")
		timer := a.drain
		s.report(a, ready, "")
		timer.Reset(0) // Stop cannot recall a function that waits for the lock
		time.Sleep(longestEvacuation)
		assert.False(t, cut.Load())
	})
}

// Over HTTP/1.1, an elector whose connection is cut takes the next one from its pool.
func TestARequestToAFailedNodeIsCutAtOnceUnlessItIsARegularRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		pooled, host := f.hosts[0], f.hosts[1499]
		for range 6 {
			host.speak()
			time.Sleep(10 * time.Second)
		}
		for _, other := range f.hosts[1:1499] { // so that they are cut before both
			other.pause.Store(int64(6 * time.Second))
			other.spoke.Store(int64(time.Since(other.accepted) - 6*time.Second))
		}
		f.report(f.a, ready, "")
		f.report(f.a, dead, "")
		time.Sleep(sweepEvery / 2)
		pooled.speak()
		host.speak()
		time.Sleep(sweepEvery)
		assert.Equal(t, 1, f.cut(pooled))
		assert.Zero(t, f.cut(host))
		time.Sleep(longestEvacuation)
	})
}

func TestARequestThatHangsBeforeTheFailureIsDetectedIsCutAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		hanging, answered := f.hosts[1498], f.hosts[1499]
		time.Sleep(oneRequest)
		hanging.speak()
		answered.speak()
		time.Sleep(time.Millisecond)
		answered.answer()
		f.report(f.a, ready, "")
		time.Sleep(oneRequest)
		for _, c := range []*client{hanging, answered} {
			c.pause.Store(int64(time.Minute))
		}
		f.report(f.a, dead, "")
		assert.Equal(t, 1, f.cut(hanging))
		assert.Zero(t, f.cut(answered))
		time.Sleep(longestEvacuation)
	})
}

func TestAnElectorThatTimesOutDuringASlowElectionStillLeavesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.elector.speak()
		f.report(f.b, electing, "")
		f.report(f.a, dead, "")
		time.Sleep(5*time.Second + time.Millisecond)
		f.elector.speak()
		require.Zero(t, f.cut(f.elector))
		f.report(f.b, ready, "")
		time.Sleep(time.Millisecond)
		assert.Equal(t, 1, f.cut(f.elector))
		time.Sleep(longestEvacuation)
	})
}

func TestARegularRenewalToAKilledNodeWaitsForItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		host, accepted := net.Pipe()
		dialed, node := net.Pipe()
		ctx, cut := context.WithCancel(t.Context())
		context.AfterFunc(ctx, func() { accepted.Close() })
		c := &client{Conn: accepted, accepted: time.Now(), cut: cut}
		f.open[c] = ctx
		require.True(t, f.a.hold(c))
		go f.relay(ctx, f.a, c, dialed)
		go func() { _, _ = io.Copy(io.Discard, node) }()
		renew := func() {
			_, err := host.Write([]byte("renewal"))
			require.NoError(t, err)
		}
		for range 2 {
			time.Sleep(10 * time.Second)
			renew()
		}
		time.Sleep(10 * time.Second)
		f.b.inProgress.Store(1000)
		node.Close()
		renew()
		assert.Zero(t, f.cut(c))
		time.Sleep(2 * time.Second)
		assert.Zero(t, f.cut(c))
		renew()
		time.Sleep(2 * sweepEvery)
		assert.Equal(t, 1, f.cut(c), "this request is not regular")
		time.Sleep(longestEvacuation)
	})
}

func (c *client) answer() { c.answered.Store(int64(time.Since(c.accepted))) }

func TestASlowElectorStaysAheadOfTheHostsAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		const retryPeriod = 6 * time.Second
		time.Sleep(retryPeriod)
		for _, host := range f.hosts {
			host.speak()
			host.pause.Store(int64(10 * time.Second))
			host.answer()
		}
		f.elector.speak()
		f.elector.pause.Store(int64(retryPeriod))
		f.elector.answer()
		time.Sleep(retryPeriod - time.Second)
		f.report(f.a, ready, "")
		f.killAll()
		time.Sleep(time.Second)
		f.elector.speak() // a regular renewal, which hangs
		time.Sleep(4 * time.Second)
		for _, host := range f.hosts {
			host.speak()
		}
		time.Sleep(11 * time.Second)
		f.report(f.a, ready, "")
		time.Sleep(sweepEvery)
		assert.Equal(t, 1, f.cut(f.elector))
		time.Sleep(longestEvacuation)
	})
}

func TestHostsOfARestartedNodeLeaveGraduallyIfItIsKilledAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.b.inProgress.Store(1000)
		f.killAll()
		time.Sleep(5 * time.Second)
		f.report(f.a, ready, "")
		ctx, cut := context.WithCancel(t.Context())
		host := &client{Conn: talker{}, accepted: time.Now(), cut: cut}
		f.open[host] = ctx
		require.True(t, f.a.hold(host))
		time.Sleep(8 * time.Second)
		require.Less(t, f.cut(f.hosts...), 1000, "the first evacuation is still in progress")

		f.report(f.a, ready, "")
		f.report(f.a, closed, "")
		go func() { f.awaitTurn(ctx, f.a, host); host.cut() }()
		time.Sleep(time.Second)
		assert.Zero(t, f.cut(host))
		time.Sleep(longestPause + longestEvacuation)
		assert.Equal(t, 1, f.cut(host))
	})
}
