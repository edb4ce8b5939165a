package termination_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers"
	"github.com/leasehold/leasehold/httpapi/controllers/termination"
	"github.com/leasehold/leasehold/httpapi/internal/fieldmanager"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/media"
)

// world is a cluster in which each node runs the controller while it leads.
type world struct {
	*clustertest.Cluster
	t       *testing.T
	stopped map[int]func()
}

func newWorld(t *testing.T, size int) *world {
	w := newCluster(t, size)
	for number := 1; number <= size; number++ {
		w.stopped[number] = w.run(w.Node(number), w.writer(w.Node(number)))
	}
	return w
}

// newCluster returns a world without controllers.
func newCluster(t *testing.T, size int) *world {
	// Raft's transport may log after it is closed, and a write to the log of a test that has ended panics.
	options := clustertest.Options{Memory: true, Logger: hclog.NewNullLogger()}
	w := &world{Cluster: clustertest.New(t, size, options), t: t, stopped: make(map[int]func())}
	w.WaitReady()
	return w
}

// run runs the controller with writer while node leads.
func (w *world) run(node *cluster.Node, writer termination.Writer) (stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		controllers.WhileLeading(ctx, node, termination.New(node, writer, hclog.NewNullLogger()))
	})
	stop = func() { cancel(); running.Wait() }
	w.t.Cleanup(stop)
	return stop
}

func (w *world) writer(node *cluster.Node) *controllers.Writer {
	writer, err := controllers.NewWriter(node, "test")
	require.NoError(w.t, err)
	return writer
}

// create writes objects through any node, and delete deletes a namespace.
func (w *world) create(objects ...object.Object) {
	w.t.Helper()
	writer := w.writer(w.Nodes()[0])
	for _, o := range objects {
		require.NoError(w.t, writer.Create(w.t.Context(), o))
	}
}

func (w *world) delete(name string) {
	w.t.Helper()
	node := w.Node(w.Leader())
	w.Eventually(func() error {
		if node.State().Get(namespace.Key(name)) == nil {
			return errors.New("the namespace has not reached the leader")
		}
		return nil
	})
	require.NoError(w.t, w.writer(node).Delete(w.t.Context(), w.namespace(node, name)))
}

func (w *world) namespace(node *cluster.Node, name string) *corev1.Namespace {
	w.t.Helper()
	stored := node.State().Get(namespace.Key(name))
	require.NotNil(w.t, stored)
	o, err := media.Stored{Codec: media.Namespaces, Data: stored.Data, Version: stored.Revision}.Decode()
	require.NoError(w.t, err)
	return o.(*corev1.Namespace)
}

// goes waits until a namespace is gone from all nodes.
func (w *world) goes(name string) {
	w.t.Helper()
	w.Eventually(func() error {
		for _, node := range w.Nodes() {
			if node.State().Get(namespace.Key(name)) != nil {
				return fmt.Errorf("namespace %s is there", name)
			}
		}
		return nil
	})
}

func in(name string) *corev1.Namespace {
	return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
}

func lease(namespace, name string, finalizers ...string) *coordinationv1.Lease {
	return &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, Finalizers: finalizers}}
}

func TestANamespaceGoesWithAllThatIsInIt(t *testing.T) {
	w := newWorld(t, 1)
	w.create(in("old"), in("old-2"), lease("old-2", "stays"), lease("other", "stays"))
	const leases = 50
	for i := range leases {
		w.create(lease("old", fmt.Sprintf("l%d", i)))
	}
	w.create(&coordinationv1beta1.LeaseCandidate{
		ObjectMeta: metav1.ObjectMeta{Namespace: "old", Name: "c"},
		Spec:       coordinationv1beta1.LeaseCandidateSpec{LeaseName: "l", BinaryVersion: "1.0.0", EmulationVersion: "1.0.0", Strategy: "OldestEmulationVersion"},
	})
	w.create(&corev1.Event{ObjectMeta: metav1.ObjectMeta{Namespace: "old", Name: "e"}, InvolvedObject: corev1.ObjectReference{Kind: "Lease", Namespace: "old"}})
	node := w.Node(1)
	before := node.State().Revision()
	w.delete("old")
	w.goes("old")
	assert.Equal(t, 2, node.State().Count("leases", "", ""), "those of other namespaces stay")
	assert.Zero(t, node.State().Count("leasecandidates", "", ""))

	events, _, err := node.History().After(before, 1000)
	require.NoError(t, err)
	deleted := 0
	for _, event := range events {
		if event.Type == fsm.Deleted {
			deleted++
		}
	}
	assert.Equal(t, leases+3, deleted, "each is told of")
	assert.Equal(t, "old", events[len(events)-1].Object.Key.Name, "the namespace goes last")
}

func TestFinalizersHoldANamespaceAndItTellsWhich(t *testing.T) {
	w := newWorld(t, 1)
	w.create(in("held"), lease("held", "a", "example.com/x"), lease("held", "b"))
	w.delete("held")
	node := w.Node(1)
	w.Eventually(func() error {
		if len(w.namespace(node, "held").Status.Conditions) == 0 {
			return errors.New("there are no conditions yet")
		}
		return nil
	})
	told := map[corev1.NamespaceConditionType]string{}
	for _, condition := range w.namespace(node, "held").Status.Conditions {
		if condition.Status == corev1.ConditionTrue {
			told[condition.Type] = condition.Message
		}
	}
	assert.Equal(t, map[corev1.NamespaceConditionType]string{
		corev1.NamespaceContentRemaining:    "Some resources are remaining: leases.coordination.k8s.io has 1 resource instances",
		corev1.NamespaceFinalizersRemaining: "Some finalizers are remaining: example.com/x in 1 resource instances",
	}, told)
	assert.ErrorIs(t, w.writer(node).Create(t.Context(), lease("held", "c")), store.ErrRefused, "nothing is created in it any more")

	writer := w.writer(node)
	for _, o := range writer.Contents(node.State(), "held") {
		o.SetFinalizers(nil)
		require.NoError(t, writer.Update(t.Context(), o))
	}
	w.goes("held")
}

// Users who finalize a namespace by hand may do so before they delete it.
func TestANamespaceWithoutFinalizersGoesToo(t *testing.T) {
	w := newWorld(t, 1)
	w.create(in("bare"), lease("bare", "a"))
	node := w.Node(1)
	bare := w.namespace(node, "bare")
	bare.Spec.Finalizers = nil
	require.NoError(t, w.writer(node).Update(t.Context(), bare))
	w.delete("bare")
	w.goes("bare")
	assert.Zero(t, node.State().Count("leases", "bare", ""))
}

// With the server's own entry in managedFields, the namespace has one entry more than an update may have.
func TestANamespaceWithAsManyLabelsAsPossibleGoesToo(t *testing.T) {
	w := newWorld(t, 1)
	full := in("full")
	full.Labels = make(map[string]string)
	for i := range fieldmanager.MaxEntries - 1 { // the remaining entry is the label with its name
		full.Labels[fmt.Sprintf("l%d", i)] = ""
	}
	w.create(full)
	w.delete("full")
	w.goes("full")
}

// deleteHook calls before once, ahead of the first deletion.
type deleteHook struct {
	*controllers.Writer
	before func()
	once   sync.Once
}

func (h *deleteHook) Delete(ctx context.Context, seen object.Object) error {
	h.once.Do(h.before)
	return h.Writer.Delete(ctx, seen)
}

// A user finalizes a namespace by hand and creates it again while the controller is busy with another one.
func TestWhatIsInANamespaceThatWasMadeAnewStays(t *testing.T) {
	w := newCluster(t, 1)
	w.create(in("a"), lease("a", "l"), in("b"), in("c"))
	for _, name := range []string{"a", "b", "c"} {
		w.delete(name)
	}
	node := w.Node(1)
	writer := &deleteHook{Writer: w.writer(node), before: func() {
		finalized := w.namespace(node, "b")
		finalized.Spec.Finalizers = nil
		assert.NoError(t, w.writer(node).Update(t.Context(), finalized))
		w.create(in("b"), lease("b", "new"))
	}}
	w.run(node, writer)
	w.goes("c")
	assert.Equal(t, 1, node.State().Count("leases", "b", ""))
	assert.Nil(t, w.namespace(node, "b").DeletionTimestamp)
}

// The leader crashes during a deletion that needs several turns. The next leader completes it.
func TestANewLeaderGoesOnWithADeletion(t *testing.T) {
	w := newWorld(t, 3)
	w.create(in("large"))
	const leases = 3000
	var creating sync.WaitGroup
	writer := w.writer(w.Node(w.Leader()))
	for first := range 30 {
		creating.Go(func() {
			for i := first; i < leases; i += 30 {
				assert.NoError(t, writer.Create(t.Context(), lease("large", fmt.Sprintf("l%d", i))))
			}
		})
	}
	creating.Wait()
	leader := w.Leader()
	w.delete("large")
	w.Eventually(func() error {
		if w.Node(leader).State().Count("leases", "large", "") == leases {
			return errors.New("the deletion has not begun")
		}
		return nil
	})
	w.stopped[leader]()
	left := w.Node(leader).State().Count("leases", "large", "")
	w.Crash(leader)
	assert.Positive(t, left, "it was half done")
	w.goes("large")
	for _, node := range w.Nodes() {
		assert.Zero(t, node.State().Count("leases", "large", ""))
	}
}

// scanCounter counts how often the controller fetches the state to scan it.
type scanCounter struct {
	*cluster.Node
	scans atomic.Int64
}

func (s *scanCounter) State() *fsm.State {
	s.scans.Add(1)
	return s.Node.State()
}

func TestWritesOfLeasesCauseNoScanOfTheNamespaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		w.create(in("ns"))
		store := &scanCounter{Node: w.Node(1)}
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = termination.New(store, w.writer(store.Node), hclog.NewNullLogger()).Run(ctx) })
		defer running.Wait()
		defer cancel()

		for i := range 5 {
			w.create(lease("ns", fmt.Sprint("l", i)))
			time.Sleep(time.Second)
		}
		assert.EqualValues(t, 1, store.scans.Load())
		w.delete("ns")
		w.goes("ns")
	})
}
