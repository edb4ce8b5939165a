package proxy

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/reconnect"
)

// twoBackends returns two ready nodes that nothing checks, and whether the one connection to the first has been cut.
func twoBackends(t *testing.T, electionTimeout time.Duration) (s *backends, a, b *backend, cut *atomic.Bool) {
	s = newBackends(Config{Backends: []string{"a:1", "b:1"}, ElectionTimeout: electionTimeout}.withDefaults())
	a, b, cut = s.all()[0], s.all()[1], new(atomic.Bool)
	s.report(a, ready, "")
	s.report(b, ready, "")
	require.True(t, a.hold(&client{accepted: time.Now(), cut: func() { cut.Store(true) }}))
	return s, a, b, cut
}

func TestConnectionsStayWhileNoOtherNodeIsReady(t *testing.T) {
	for _, found := range []condition{unready, dead} {
		synctest.Test(t, func(t *testing.T) {
			s, a, b, cut := twoBackends(t, 0)
			s.report(b, unready, "")
			s.report(a, found, "")
			time.Sleep(time.Minute)
			assert.False(t, cut.Load())
			s.report(b, ready, "")
			time.Sleep(time.Second)
			assert.True(t, cut.Load())
		})
	}
}

func TestConnectionsOutlastAnElectionAfterWhichOneNodeIsReadyFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, a, b, cut := twoBackends(t, 0)
		s.report(a, unready, "")
		time.Sleep(s.config.Interval)
		s.report(b, unready, "")
		time.Sleep(time.Second)
		s.report(b, ready, "")
		time.Sleep(s.config.Interval)
		s.report(a, ready, "")
		time.Sleep(time.Minute)
		assert.False(t, cut.Load())
	})
}

func TestConnectionsStayWithANodeThatWaitsForAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, a, _, cut := twoBackends(t, 0)
		s.report(a, electing, "")
		time.Sleep(time.Minute)
		assert.False(t, cut.Load())
		s.report(a, unready, "")
		time.Sleep(time.Second)
		assert.True(t, cut.Load())
	})
}

func TestANodeWhoseHandshakesQueueComesLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, a, b, _ := twoBackends(t, 0)
		b.inProgress.Store(usualHandshakes + 1)
		picked, _ := s.pick("")
		assert.Same(t, a, picked)
	})
}

func TestAStoppingNodeHasTimeForItsLastRequests(t *testing.T) {
	const deadline = 2500 * time.Millisecond // of a write
	for found, needed := range map[condition]time.Duration{stopping: reconnect.Longest + deadline, closed: deadline} {
		synctest.Test(t, func(t *testing.T) {
			s, a, _, cut := twoBackends(t, 0)
			s.report(a, found, "")
			time.Sleep(needed)
			assert.False(t, cut.Load())
			time.Sleep(time.Second)
			assert.True(t, cut.Load())
		})
	}
}

func TestTheDrainGrowsWithTheElectionTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, a, _, cut := twoBackends(t, 5*time.Second)
		s.report(a, unready, "")
		time.Sleep(time.Second)
		assert.False(t, cut.Load())
	})
}

func TestANodeWhoseCheckIsOverdueComesLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, a, b, _ := twoBackends(t, 0)
		picked, _ := s.pick("")
		assert.Same(t, b, picked, "it has fewer connections")
		time.Sleep(time.Second)
		s.report(a, ready, "")
		picked, _ = s.pick("")
		assert.Same(t, a, picked)
		s.report(a, unready, "")
		picked, _ = s.pick("")
		assert.Same(t, b, picked)
	})
}
