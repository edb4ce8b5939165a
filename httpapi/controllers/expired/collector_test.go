package expired

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers/controllertest"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// machine is a store of a single node. Renewals and removals go through the same log.
type machine struct {
	*controllertest.Store
	t      testing.TB
	labels map[string]string        // of Leases that put writes
	once   string                   // their --once key, or ""
	before func(seen object.Object) // called before a removal reaches the log
}

func newStore(t testing.TB) *machine { return &machine{Store: controllertest.New(t), t: t} }

// put creates a Lease, or renews its newest version. It returns false if there is no Lease to renew.
func (s *machine) put(op fsm.Op, namespace, name string, change func(*coordinationv1.LeaseSpec)) bool {
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, Labels: s.labels}}
	if s.once != "" {
		lease.Annotations = map[string]string{"leasehold/once": s.once}
	}
	if op == fsm.OpUpdate {
		present := s.State().Get(controllertest.Key(lease))
		if present == nil {
			return false
		}
		lease.UID, lease.ResourceVersion = types.UID(present.UID), strconv.FormatUint(present.Revision, 10)
	}
	lease.Spec = coordinationv1.LeaseSpec{HolderIdentity: ptr.To("somebody"), LeaseDurationSeconds: ptr.To[int32](40), RenewTime: &metav1.MicroTime{Time: time.Now()}}
	if change != nil {
		change(&lease.Spec)
	}
	return s.Do(op, lease) == nil
}

func (s *machine) Delete(_ context.Context, seen object.Object) error {
	if s.before != nil {
		s.before(seen)
	}
	if s.Do(fsm.OpDelete, seen) != nil {
		return store.ErrRefused
	}
	return nil
}

func (s *machine) names(namespace string) (names []string) {
	for o := range s.State().Scan(resource, namespace, "") {
		names = append(names, o.Key.Name)
	}
	return names
}

// collect runs a collector until stop is called.
func (s *machine) collect(rules ...Rule) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = New(s, s, rules, NewMetrics(), hclog.NewNullLogger()).Run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

func TestLeasesThatRanOutLongAgoAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		old := func(spec *coordinationv1.LeaseSpec) { spec.RenewTime.Time = time.Now().Add(-2 * time.Hour) }
		s.put(fsm.OpCreate, "nodes", "dead", old)
		s.put(fsm.OpCreate, "nodes", "lately", func(spec *coordinationv1.LeaseSpec) { spec.RenewTime.Time = time.Now().Add(-30 * time.Minute) })
		s.put(fsm.OpCreate, "nodes", "long", func(spec *coordinationv1.LeaseSpec) { old(spec); spec.LeaseDurationSeconds = ptr.To[int32](86400) })
		s.put(fsm.OpCreate, "nodes", "never-renewed", func(spec *coordinationv1.LeaseSpec) { spec.RenewTime = nil })
		s.put(fsm.OpCreate, "nodes", "without-duration", func(spec *coordinationv1.LeaseSpec) { old(spec); spec.LeaseDurationSeconds = nil })
		s.put(fsm.OpCreate, "other", "dead", old)
		stop := s.collect(Rule{Namespace: "nodes", Age: time.Hour})
		time.Sleep(Watched - scanEvery/2)
		assert.Contains(t, s.names("nodes"), "dead", "this leader has not watched it for long enough")
		time.Sleep(2 * scanEvery)
		assert.Equal(t, []string{"lately", "long", "never-renewed", "without-duration"}, s.names("nodes"))
		time.Sleep(time.Hour)
		assert.Equal(t, []string{"long", "never-renewed", "without-duration"}, s.names("nodes"))
		assert.Equal(t, []string{"dead"}, s.names("other"), "nobody asked for this namespace")
		stop()
	})
}

func TestALockThatWasTakenWithoutARenewalIsNotRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		for name, renewed := range map[string]*metav1.MicroTime{"new": nil, "taken-over": {Time: time.Now().AddDate(0, 0, -7)}} {
			s.put(fsm.OpCreate, "locks", name, func(spec *coordinationv1.LeaseSpec) {
				spec.AcquireTime, spec.RenewTime, spec.LeaseDurationSeconds = spec.RenewTime, renewed, ptr.To[int32](86400)
			})
		}
		stop := s.collect(Rule{Namespace: "locks", Age: time.Minute})
		time.Sleep(23 * time.Hour)
		assert.Equal(t, []string{"new", "taken-over"}, s.names("locks"))
		time.Sleep(2 * time.Hour)
		assert.Equal(t, []string{"new"}, s.names("locks"))
		stop()
	})
}

// A holder whose clock is hours behind renews its Lease. By this server's clock the Lease ran out long ago.
func TestWhatIsRenewedIsNeverRemovedWhateverTheClocksSay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		behind := func(spec *coordinationv1.LeaseSpec) { spec.RenewTime.Time = time.Now().Add(-5 * time.Hour) }
		s.put(fsm.OpCreate, "nodes", "n1", behind)
		stop := s.collect(Rule{Namespace: "nodes", Age: time.Hour})
		for range 600 {
			time.Sleep(10 * time.Second)
			require.True(t, s.put(fsm.OpUpdate, "nodes", "n1", behind), "it was removed")
		}
		stop()
	})
}

func TestADryRunRemovesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		s.put(fsm.OpCreate, "nodes", "dead", func(spec *coordinationv1.LeaseSpec) { spec.RenewTime.Time = time.Now().Add(-2 * time.Hour) })
		stop := s.collect(Rule{Namespace: "nodes", Age: time.Hour, Dry: true})
		time.Sleep(time.Hour)
		assert.Equal(t, []string{"dead"}, s.names("nodes"))
		stop()
	})
}

// A rule for some Leases of a namespace leaves the others alone, even beside a dry rule for all of them.
func TestARuleMayBeForLeasesWithALabelOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		for name, labels := range map[string]map[string]string{"with": {"kind": "ours"}, "other": {"kind": "theirs"}, "without": nil} {
			s.labels = labels
			s.put(fsm.OpCreate, "system", name, func(spec *coordinationv1.LeaseSpec) { spec.RenewTime.Time = time.Now().Add(-2 * time.Hour) })
		}
		stop := s.collect(Rule{Namespace: "system", Age: time.Minute, Dry: true}, Rule{Namespace: "system", Age: time.Hour, Label: "kind", Value: "ours"})
		time.Sleep(Watched + 2*scanEvery)
		assert.Equal(t, []string{"other", "without"}, s.names("system"))
		stop()
	})
}

func TestAMonitoredLeaseIsNotRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		for _, value := range []string{"true", "job", "false"} {
			s.labels = map[string]string{"leasehold/monitor": value}
			s.put(fsm.OpCreate, "system", value, nil)
		}
		stop := s.collect(Rule{Namespace: "system", Age: time.Minute})
		time.Sleep(Watched + 2*scanEvery)
		assert.Equal(t, []string{"job", "true"}, s.names("system"))
		stop()
	})
}

func TestTheKeyOfAFinishedJobIsNotRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t)
		s.put(fsm.OpCreate, "system", "other", nil)
		s.once = "2027-01"
		s.put(fsm.OpCreate, "system", "monthly", nil)
		stop := s.collect(Rule{Namespace: "system", Age: time.Minute})
		time.Sleep(Watched + 2*scanEvery)
		assert.Equal(t, []string{"monthly"}, s.names("system"))
		stop()
	})
}

func TestTenThousandRenewalsWinAgainstTheirRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const races = 10_000
		s := newStore(t)
		for i := range races {
			s.put(fsm.OpCreate, "nodes", fmt.Sprintf("n%05d", i), func(spec *coordinationv1.LeaseSpec) { spec.RenewTime.Time = time.Now().Add(-2 * time.Hour) })
		}
		raced := 0
		s.before = func(seen object.Object) { // the renewal comes between the decision of the scan and the removal in the log
			raced++
			assert.True(t, s.put(fsm.OpUpdate, seen.GetNamespace(), seen.GetName(), nil))
		}
		stop := s.collect(Rule{Namespace: "nodes", Age: time.Hour})
		time.Sleep(Watched + 10*scanEvery)
		stop()
		assert.Equal(t, races, raced)
		assert.Len(t, s.names("nodes"), races)
	})
}

func TestRulesAreReadStrictly(t *testing.T) {
	rules, err := ParseRules(map[string]string{"kube-node-lease": "24h", "a": "1m"}, true)
	require.NoError(t, err)
	assert.Equal(t, []Rule{{Namespace: "a", Age: time.Minute, Dry: true}, {Namespace: "kube-node-lease", Age: 24 * time.Hour, Dry: true}}, rules)
	for pair, want := range map[[2]string]string{
		{"a", "soon"}: `a: time: invalid duration "soon"`, {"a", "59s"}: "a: the age 59s is less than the minimum of 1m0s", {"A b", "1h"}: `"A b" is not a valid namespace name`, {"", "1h"}: `"" is not a valid`,
	} {
		_, err := ParseRules(map[string]string{pair[0]: pair[1]}, false)
		assert.ErrorContains(t, err, want)
	}
}
