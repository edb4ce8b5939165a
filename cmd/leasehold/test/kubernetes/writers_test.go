package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	watchtools "k8s.io/client-go/tools/watch"
)

// writers change Leases through kube-apiserver while a watch there records what it sees. Each write has a holder of its own.
type writers struct {
	leases  leaseClient
	stop    context.CancelFunc
	running sync.WaitGroup

	mu           sync.Mutex        // guards what follows
	acknowledged map[string]string // the resourceVersion for each holder
	failures     map[string]int    // by text
	lastSuccess  time.Time
	longestGap   time.Duration
	events       []watch.Event
}

func (c *cluster) startWriters(t *testing.T) *writers {
	ctx, stop := context.WithCancel(t.Context())
	w := &writers{stop: stop, acknowledged: map[string]string{}, failures: map[string]int{}}
	w.leases, _ = c.leases(t)
	written := []string{"a", "b", "c", "d"}
	for _, name := range written {
		create(t, w.leases, name)
	}
	events := c.watchAcrossFaults(t, w.leases, create(t, w.leases, "last").ResourceVersion)
	var watching sync.WaitGroup
	watching.Go(func() { w.record(events) })
	t.Cleanup(watching.Wait)

	w.lastSuccess = time.Now()
	for _, name := range written {
		w.running.Go(func() { w.write(ctx, name) })
	}
	t.Cleanup(w.running.Wait)
	w.awaitProgress(t)
	return w
}

// watchAcrossFaults returns a watch that resumes only if kube-apiserver forwards it to a node. A watch of
// kube-apiserver's cache must not break at all.
func (c *cluster) watchAcrossFaults(t *testing.T, leases leaseClient, resourceVersion string) watch.Interface {
	if c.mode == asEtcd {
		return watchFrom(t, leases, resourceVersion)
	}
	w, err := watchtools.NewRetryWatcherWithContext(t.Context(), resourceVersion, &cache.ListWatch{WatchFuncWithContext: leases.Watch})
	require.NoError(t, err)
	return w
}

func (w *writers) write(ctx context.Context, name string) {
	pace := time.Tick(20 * time.Millisecond)
	for i := 0; ; i++ {
		holder := fmt.Sprint(name, i)
		written, err := setHolder(ctx, w.leases, name, holder)
		if ctx.Err() != nil {
			return
		}
		w.mu.Lock()
		if err == nil {
			w.acknowledged[holder] = written.ResourceVersion
			w.longestGap, w.lastSuccess = max(w.longestGap, time.Since(w.lastSuccess)), time.Now()
		} else {
			w.failures[err.Error()]++
		}
		w.mu.Unlock()
		<-pace
	}
}

func (w *writers) record(events watch.Interface) {
	for event := range events.ResultChan() {
		w.mu.Lock()
		w.events = append(w.events, event)
		w.mu.Unlock()
	}
}

// awaitProgress waits for 300 more acknowledged writes.
func (w *writers) awaitProgress(t *testing.T) {
	t.Helper()
	count := func() int {
		w.mu.Lock()
		defer w.mu.Unlock()
		return len(w.acknowledged)
	}
	goal := count() + 300
	require.Eventually(t, func() bool { return count() >= goal }, patience, poll, "writes do not succeed")
}

// check stops the writers, and requires that the watch has seen each acknowledged write once, in order.
func (w *writers) check(t *testing.T) {
	w.stop()
	w.running.Wait()
	t.Logf("%d writes acknowledged; longest time without success: %s", len(w.acknowledged), w.longestGap.Round(time.Millisecond))
	for text, count := range w.failures {
		t.Logf("%d failed: %s", count, text)
	}
	seen, previous := map[string]string{}, uint64(0)
	for _, event := range w.allEvents(t) {
		require.Equal(t, watch.Modified, event.Type, "%v", event.Object)
		lease := event.Object.(*coordinationv1.Lease)
		revision, err := strconv.ParseUint(lease.ResourceVersion, 10, 64)
		require.NoError(t, err)
		require.Greater(t, revision, previous)
		holder := *lease.Spec.HolderIdentity
		require.Empty(t, seen[holder], "write %s took effect twice", holder)
		seen[holder], previous = lease.ResourceVersion, revision
	}
	for holder, resourceVersion := range w.acknowledged {
		require.Equal(t, resourceVersion, seen[holder], "the event of write %s", holder)
	}
}

// allEvents makes a last write, and returns the events once that write or an error is among them.
func (w *writers) allEvents(t *testing.T) (events []watch.Event) {
	_, err := setHolder(t.Context(), w.leases, "last", "last")
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		events = w.events
		return slices.ContainsFunc(events, func(e watch.Event) bool {
			return e.Type == watch.Error || e.Object.(*coordinationv1.Lease).Name == "last"
		})
	}, patience, poll, "the watch has ended or stalls")
	return events
}
