package httpapi

import (
	"bufio"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/changefeed"
	"github.com/leasehold/leasehold/fsm"
)

func TestTheWatchLagIsThatOfTheSlowestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newOneNode(t)
		s := newServer(t, store)
		var running sync.WaitGroup
		watch := func(out *record) {
			w := newWatch(s, selector{}, store.State().Revision(), time.Hour)
			running.Go(func() { w.run(t.Context(), out, &watchStart{}) })
		}
		watch(&record{})
		synctest.Wait()
		assertLag := func(slowest time.Duration, late int) {
			t.Helper()
			gotSlowest, gotLate := s.watchDispatcher.Lag()
			assert.Equal(t, slowest, gotSlowest)
			assert.Equal(t, late, gotLate)
		}

		store.change(t, fsm.OpCreate, "ns", "a", nil)
		time.Sleep(10 * time.Second)
		assertLag(0, 0)

		stuck := &record{aborted: make(chan struct{}), block: make(chan struct{})}
		watch(stuck)
		synctest.Wait()
		assertLag(0, 0)
		store.change(t, fsm.OpUpdate, "ns", "a", nil)
		time.Sleep(lateAfter)
		assertLag(lateAfter, 0)
		time.Sleep(10*time.Second - lateAfter)
		assertLag(10*time.Second, 1)
		store.change(t, fsm.OpUpdate, "ns", "a", nil)
		time.Sleep(5 * time.Second)
		assertLag(15*time.Second, 1)

		close(stuck.block)
		synctest.Wait()
		assertLag(0, 0)
		assert.Len(t, stuck.events(t), 2)
		close(store.serving)
		running.Wait()
		assertLag(0, 0)
	})
}

func TestAClientThatStopsReadingMakesTheLagGrow(t *testing.T) {
	d := openDoor(t)
	lag := func() float64 {
		lines := metricsOf(t, d, "leasehold_watch_lag_seconds ")
		require.Len(t, lines, 1)
		value, err := strconv.ParseFloat(strings.Fields(lines[0])[1], 64)
		require.NoError(t, err)
		return value
	}
	large := map[string]string{"k": strings.Repeat("x", 1<<20)}
	first := d.store.change(t, fsm.OpCreate, "ns", "a", large)
	path := fmt.Sprintf("%s?watch=true&resourceVersion=%d", leasesPath, first)
	live, stopped := d.follow(t, path), d.follow(t, path)
	lines := bufio.NewReader(live.body.Body)
	update := func(labels map[string]string) {
		d.store.change(t, fsm.OpUpdate, "ns", "a", labels)
		_, err := lines.ReadBytes('\n') // decoding a MiB is slow under the race detector
		require.NoError(t, err)
	}
	const changes = 8 // twice the 4 MiB that an HTTP/2 client of net/http buffers for a stream
	for range changes {
		update(large)
	}
	var before float64
	require.Eventually(t, func() bool { before = lag(); return before > 0.1 }, patience, time.Millisecond)
	require.Eventually(t, func() bool { return lag() > before+0.1 }, patience, time.Millisecond)

	stopped.body.Body.Close()
	update(nil)
	require.Eventually(t, func() bool { return lag() == 0 }, patience, time.Millisecond, "the one that reads has all")
	told := metricsOf(t, d, "leasehold_watch_delivery_seconds_count ")
	require.Len(t, told, 1)
	assert.NotEqual(t, "leasehold_watch_delivery_seconds_count 0", told[0])
}

func TestServersOfANodeShareADispatcher(t *testing.T) {
	store := newOneNode(t)
	shared := changefeed.New(store)
	registry := prometheus.NewRegistry()
	require.NoError(t, registry.Register(shared)) // as another server does
	handler, err := New(Config{Authenticator: knownTokens(), Dispatcher: shared, Metrics: registry}, store)
	require.NoError(t, err)
	assert.Same(t, shared, handler.(*server).watchDispatcher)
}
