package kubernetes

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
)

const (
	// contested is the counter that two writers raise, so its conflicts are no fault.
	contested = "contested"
	pace      = 200 * time.Millisecond
)

var counterNames = []string{contested, "counter-0", "counter-1"}

// counters are Leases whose leaseTransitions only rise. A lost write makes a value be acknowledged twice, and a stale read
// shows less than was acknowledged before it began. Failed requests are left to the balancer, which counts them.
type counters struct {
	t      *testing.T
	leases leaseClient

	working sync.RWMutex // each step holds it to read

	mu      sync.Mutex // guards what follows
	highest map[string]int32
	taken   map[string]bool // by name and value
}

// startCounters also creates and deletes Leases, and LeaseCandidates if kube-apiserver serves them.
func startCounters(t *testing.T, client kubernetes.Interface, namespace string, candidates bool) *counters {
	c := &counters{t: t, leases: client.CoordinationV1().Leases(namespace), highest: map[string]int32{}, taken: map[string]bool{}}
	steps := []func(context.Context){c.raiser(contested), c.raiser(contested), c.lister, c.churner()}
	for _, name := range counterNames {
		lease := newLease(name)
		lease.Spec.LeaseTransitions = new(int32)
		_, err := c.leases.Create(t.Context(), lease, metav1.CreateOptions{})
		require.NoError(t, err)
		if name != contested {
			steps = append(steps, c.raiser(name))
		}
	}
	if candidates {
		steps = append(steps, candidateChurner(t, client, namespace))
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, step := range steps {
		running.Go(func() {
			wait.JitterUntilWithContext(t.Context(), func(ctx context.Context) {
				c.working.RLock()
				defer c.working.RUnlock()
				step(ctx)
			}, pace, 1, true)
		})
	}
	return c
}

// awaitProgress waits until each counter has risen by more than a write that was under way.
func (c *counters) awaitProgress(t *testing.T) {
	t.Helper()
	for _, name := range counterNames {
		goal := c.floor(name) + 3
		require.Eventually(t, func() bool { return c.floor(name) >= goal }, patience, poll, "%s does not rise", name)
	}
}

// rest holds the writers while it calls check.
func (c *counters) rest(check func()) {
	c.working.Lock()
	defer c.working.Unlock()
	check()
}

// raiser updates from its last answer, as a holder does, and reads only after a failure.
func (c *counters) raiser(name string) func(context.Context) {
	var lease *coordinationv1.Lease
	var err error
	return func(ctx context.Context) {
		if lease == nil || err != nil {
			floor := c.floor(name)
			if lease, err = c.leases.Get(ctx, name, metav1.GetOptions{}); err != nil {
				return
			}
			assert.GreaterOrEqual(c.t, *lease.Spec.LeaseTransitions, floor, "a stale read of %s", name)
		}
		*lease.Spec.LeaseTransitions++
		if lease, err = c.leases.Update(ctx, lease, metav1.UpdateOptions{}); err == nil {
			c.acknowledge(name, *lease.Spec.LeaseTransitions)
		}
	}
}

func (c *counters) lister(ctx context.Context) {
	floor := c.floor(contested)
	listed, err := c.leases.List(ctx, metav1.ListOptions{LabelSelector: "name=" + contested})
	if err == nil && assert.Len(c.t, listed.Items, 1) {
		assert.GreaterOrEqual(c.t, *listed.Items[0].Spec.LeaseTransitions, floor, "a stale list")
	}
}

// churner replaces one Lease by the next. If a store had missed a creation, the deletion would fail.
func (c *counters) churner() func(context.Context) {
	var created int
	return func(ctx context.Context) {
		if _, err := c.leases.Create(ctx, newLease(fmt.Sprint("brief-", created+1)), metav1.CreateOptions{}); err != nil {
			return
		}
		if created++; created > 1 {
			_ = c.leases.Delete(ctx, fmt.Sprint("brief-", created-1), metav1.DeleteOptions{})
		}
	}
}

func candidateChurner(t *testing.T, client kubernetes.Interface, namespace string) func(context.Context) {
	candidates := client.CoordinationV1beta1().LeaseCandidates(namespace)
	var created int
	return func(ctx context.Context) {
		if _, err := candidates.Create(ctx, newCandidate(fmt.Sprint("brief-", created+1), "lease"), metav1.CreateOptions{}); err != nil {
			return
		}
		if created++; created > 1 && candidates.Delete(ctx, fmt.Sprint("brief-", created-1), metav1.DeleteOptions{}) != nil {
			return
		}
		if listed, err := candidates.List(ctx, metav1.ListOptions{}); err == nil && assert.Len(t, listed.Items, 1, "LeaseCandidates") {
			assert.Equal(t, fmt.Sprint("brief-", created), listed.Items[0].Name)
		}
	}
}

func (c *counters) acknowledge(name string, value int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	write := fmt.Sprint(name, "=", value)
	assert.False(c.t, c.taken[write], "a write was lost: %s was acknowledged twice", write)
	c.taken[write], c.highest[name] = true, max(c.highest[name], value)
}

func (c *counters) floor(name string) int32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.highest[name]
}
