package proxy

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAnAvoidedNodeIsUsedOnlyIfNoOtherIsReady(t *testing.T) {
	a, b := startNode(t, "a"), startNode(t, "b")
	a.avoided.Store(true)
	p, address := balance(t, nil, a, b)
	for _, want := range []string{"b", "b", "b", "b", "b", "a"} {
		if want == "a" {
			b.ready.Store(false)
			require.Eventually(t, func() bool { return len(p.backends.away()) == 1 }, patience, time.Millisecond)
		}
		name, err := ask(t, a, address)
		require.NoError(t, err)
		assert.Equal(t, want, name)
	}
}

func TestAnAvoidedNodeKeepsItsConnectionsAndDoesNotWinByBeingReadyFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, a, b, cut := twoBackends(t, 0)
		s.advise(a, "why")
		s.report(b, electing, "")
		assert.Greater(t, s.waitForBetter(t.Context(), a), s.config.Interval)
		time.Sleep(time.Second)
		assert.Zero(t, s.waitForBetter(t.Context(), a))
		s.report(b, ready, "")
		time.Sleep(time.Minute)
		assert.False(t, cut.Load())
	})
}

func TestARejectedClientsRetryReachesAnotherNode(t *testing.T) {
	a, b := startNode(t, "a"), startNode(t, "b")
	a.rejects.Store(true)
	p, address := balance(t, nil, a, b)
	rejecting := p.backends.all()[0]
	for range 10 {
		client := &http.Client{Transport: a.Client().Transport.(*http.Transport).Clone()}
		t.Cleanup(client.CloseIdleConnections)
		accepted := func() bool {
			require.Eventually(t, func() bool {
				rejecting.mu.Lock()
				defer rejecting.mu.Unlock()
				return len(rejecting.open) == 0
			}, patience, time.Millisecond)
			response, err := client.Head("https://" + address)
			require.NoError(t, err)
			defer response.Body.Close()
			return response.StatusCode == http.StatusOK
		}
		if !accepted() {
			assert.True(t, accepted())
		}
	}
}

func TestANodeCatchesUpOnlyWhileItsConnectionsLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, b, _ := twoBackends(t, 0)
		connect := func(clients int, rejects bool) (toB int) {
			for i := range clients {
				c := &client{source: fmt.Sprint(rejects, i)}
				c.answered.Store(1)
				c.established.Store(true)
				picked, _ := s.pick(c.source)
				toB += oneIf(picked == b)
				if ended := picked.timeLife(c); picked == b && rejects {
					ended()
				} else {
					picked.hold(c)
				}
			}
			return toB
		}
		assert.LessOrEqual(t, connect(100, true), 50+shortInARow)
		assert.Equal(t, 1, connect(2, false))
		time.Sleep(shortLife + time.Second)
		assert.Equal(t, 40, connect(40, false))
	})
}
