package retention

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers/controllertest"
	"github.com/leasehold/leasehold/httpapi/kinds/event"
)

// node applies each proposal at once, unless it is down.
type node struct {
	*controllertest.Store
	t    *testing.T
	down atomic.Bool
}

func (n *node) Propose(_ context.Context, command fsm.Command) (fsm.Result, error) {
	if n.down.Load() {
		return fsm.Result{}, cluster.ErrUnavailable
	}
	return n.Apply(command), nil
}

func (*node) Barrier(context.Context) error              { return nil }
func (*node) WaitRevision(context.Context, uint64) error { return nil }

func simulate(t *testing.T, test func(t *testing.T, n *node)) {
	synctest.Test(t, func(t *testing.T) { test(t, &node{Store: controllertest.New(t), t: t}) })
}

func key(name string) fsm.Key { return fsm.Key{Resource: event.Resource, Namespace: "ns", Name: name} }

// write stores an Event with a finalizer. Its times are relative to now.
func (n *node) write(op fsm.Op, name string, created, changed time.Duration) {
	data, err := (&corev1.Event{ObjectMeta: metav1.ObjectMeta{
		CreationTimestamp: metav1.NewTime(time.Now().Add(created)),
		ManagedFields:     []metav1.ManagedFieldsEntry{{Time: &metav1.Time{Time: time.Now().Add(changed)}}},
		Finalizers:        []string{"example.com/hold"},
	}}).Marshal()
	require.NoError(n.t, err)
	require.Equal(n.t, fsm.Accepted, n.Apply(fsm.Command{Op: op, Key: key(name), UID: name, Object: data}).Outcome)
}

// lead runs a new controller for some time, and returns the names of the Events that remain.
func (n *node) lead(d time.Duration) (names []string) {
	ctx, cancel := context.WithTimeout(n.t.Context(), d)
	defer cancel()
	require.ErrorIs(n.t, New(n, hclog.NewNullLogger()).Run(ctx), context.DeadlineExceeded)
	for version := range n.State().Scan(event.Resource, "", "") {
		names = append(names, version.Key.Name)
	}
	return names
}

func TestAnEventGoesAnHourAfterItsLastChangeWhoeverLeads(t *testing.T) {
	simulate(t, func(t *testing.T, n *node) {
		n.Apply(fsm.Command{Op: fsm.OpCreate, Key: fsm.Key{Resource: "leases", Namespace: "ns", Name: "lock"}})
		n.write(fsm.OpCreate, "once", 0, 0)
		n.write(fsm.OpCreate, "repeated", 0, 0)
		n.write(fsm.OpCreate, "postdated", 0, 1000*time.Hour)
		assert.Len(t, n.lead(59*time.Minute), 3)
		n.write(fsm.OpUpdate, "repeated", -59*time.Minute, 0)
		assert.Equal(t, []string{"repeated"}, n.lead(3*time.Minute))
		assert.Empty(t, n.lead(time.Hour))
		assert.Equal(t, 1, n.State().Len(), "the Lease stays")
	})
}

func TestTheOldestEventsGoInAFloodAlsoAfterAFailure(t *testing.T) {
	simulate(t, func(t *testing.T, n *node) {
		for i := range event.Kept + 100 {
			n.write(fsm.OpCreate, strconv.Itoa(i), 0, 0)
		}
		n.write(fsm.OpUpdate, "0", 0, 0)
		n.down.Store(true)
		time.AfterFunc(countEvery/2, func() { n.down.Store(false) })
		assert.Equal(t, event.Kept, len(n.lead(2*countEvery)))
		for name, stays := range map[string]bool{"0": true, "1": false, "100": false, "101": true} {
			assert.Equal(t, stays, n.State().Get(key(name)) != nil, name)
		}
	})
}

func TestAChangeThatComesFirstKeepsTheEvent(t *testing.T) {
	simulate(t, func(t *testing.T, n *node) {
		n.write(fsm.OpCreate, "a", -2*time.Hour, -2*time.Hour)
		due := expired(n.State(), time.Now())
		require.Len(t, due, 1)
		n.write(fsm.OpUpdate, "a", -2*time.Hour, 0)
		require.NoError(t, New(n, hclog.NewNullLogger()).removeOne(t.Context(), due[0]))
		assert.NotNil(t, n.State().Get(key("a")))
	})
}
