package coordinated

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers/controllertest"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/media"
)

const oldest = coordinationv1.OldestEmulationVersion

// world is a store of one machine in simulated time, for a controller and for components.
type world struct {
	*controllertest.Store
	t       testing.TB
	metrics *Metrics

	mu     sync.Mutex                         // guards what follows
	before func(deed string, o object.Object) // called before a write of the controller reaches the log, without the mutex
	broken error                              // returned by the controller's writes, if not nil
}

func newWorld(t testing.TB) *world {
	return &world{Store: controllertest.New(t), t: t, metrics: NewMetrics()}
}

var errBroken = errors.New("broken")

// byController makes the writes of the controller, which a test may disturb.
type byController struct{ *world }

func (c byController) do(deed string, op fsm.Op, o object.Object) error {
	c.mu.Lock()
	before, broken := c.before, c.broken
	c.mu.Unlock()
	if before != nil {
		before(deed, o)
	}
	if broken != nil {
		return broken
	}
	if c.Do(op, object.Copy(o)) != nil {
		return store.ErrRefused
	}
	return nil
}

func (c byController) Create(_ context.Context, o object.Object) error {
	return c.do("create", fsm.OpCreate, o)
}
func (c byController) Update(_ context.Context, o object.Object) error {
	return c.do("update", fsm.OpUpdate, o)
}
func (c byController) Delete(_ context.Context, o object.Object) error {
	return c.do("delete", fsm.OpDelete, o)
}

// disturb makes every write of the controller call before first.
func (w *world) disturb(before func(deed string, o object.Object)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.before = before
}

// lead runs a controller until stop is called.
func (w *world) lead() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = New(w, byController{w}, w.metrics, hclog.NewNullLogger()).Run(ctx)
	}()
	return sync.OnceFunc(func() {
		cancel()
		<-done
	})
}

// in runs a test in simulated time, with a controller.
func in(t *testing.T, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.lead()()
		test(w)
	})
}

// lease returns the Lease x/lock, nil if there is none.
func (w *world) lease() *coordinationv1.Lease {
	o := w.get(media.Leases, fsm.Key{Resource: leases, Namespace: "x", Name: "lock"})
	if o == nil {
		return nil
	}
	return o.(*coordinationv1.Lease)
}

func (w *world) candidate(name string) *coordinationv1beta1.LeaseCandidate {
	o := w.get(media.Candidates("v1beta1"), fsm.Key{Resource: candidates, Namespace: "x", Name: name})
	if o == nil {
		return nil
	}
	return o.(*coordinationv1beta1.LeaseCandidate)
}

func (w *world) get(codec *media.Codec, key fsm.Key) object.Object {
	version := w.State().Get(key)
	if version == nil {
		return nil
	}
	o, err := media.Stored{Codec: codec, Data: version.Data, Version: version.Revision}.Decode()
	require.NoError(w.t, err)
	return o
}

func (w *world) holder() string {
	if l := w.lease(); l != nil {
		return ptr.Deref(l.Spec.HolderIdentity, "")
	}
	return ""
}

func (w *world) preferred() string {
	if l := w.lease(); l != nil {
		return ptr.Deref(l.Spec.PreferredHolder, "")
	}
	return ""
}

// within waits until so returns true, and returns how long that took. The test fails if it takes longer than limit.
func (w *world) within(limit time.Duration, what string, so func() bool) time.Duration {
	w.t.Helper()
	began := time.Now()
	for {
		synctest.Wait()
		if so() {
			return time.Since(began)
		}
		require.Less(w.t, time.Since(began), limit, "%s: %v", what, w.lease())
		time.Sleep(max(10*time.Millisecond, limit/2000))
	}
}

func (w *world) isHeldBy(name string, limit time.Duration) time.Duration {
	w.t.Helper()
	return w.within(limit, "is held by "+name, func() bool { return w.holder() == name })
}

// passes waits for duration and checks that so stays true.
func (w *world) passes(duration time.Duration, what string, so func() bool) {
	w.t.Helper()
	for began := time.Now(); time.Since(began) < duration; time.Sleep(100 * time.Millisecond) {
		synctest.Wait()
		require.True(w.t, so(), "%s, after %v: %v", what, time.Since(began), w.lease())
	}
}

func (w *world) count(name string, labels ...string) int {
	vector := w.metrics.pings
	switch name {
	case "elections":
		vector = w.metrics.elections
	case "removed":
		vector = w.metrics.removed
	}
	var value dto.Metric
	require.NoError(w.t, vector.WithLabelValues(labels...).Write(&value))
	return int(value.GetCounter().GetValue())
}

// retry repeats a read and a write, as a client does when the controller wrote between the two.
func (w *world) retry(readAndWrite func() error) {
	w.t.Helper()
	err := readAndWrite()
	for tries := 1; err != nil && tries < 10; tries++ {
		err = readAndWrite()
	}
	require.NoError(w.t, err)
}

// holds gives the Lease x/lock to a holder, or renews it, for a duration.
func (w *world) holds(holder string, duration time.Duration, change func(l *coordinationv1.Lease)) {
	w.t.Helper()
	w.retry(func() error {
		l, op := w.lease(), fsm.OpUpdate
		if l == nil {
			l, op = &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "x", Name: "lock"}}, fsm.OpCreate
		}
		l.Spec.HolderIdentity = &holder
		l.Spec.LeaseDurationSeconds = ptr.To(int32(duration / time.Second))
		l.Spec.RenewTime = &metav1.MicroTime{Time: time.Now()}
		if change != nil {
			change(l)
		}
		return w.Do(op, l)
	})
}

// coordinated marks a Lease as one whose holder was elected.
func coordinated(l *coordinationv1.Lease) { l.Spec.Strategy = ptr.To(oldest) }

// stand creates a candidate for x/lock with an emulation and a binary version such as 1.2.0.
func (w *world) stand(name, emulation, binary string, changes ...func(o *coordinationv1beta1.LeaseCandidate)) {
	w.t.Helper()
	o := &coordinationv1beta1.LeaseCandidate{ObjectMeta: metav1.ObjectMeta{Namespace: "x", Name: name}}
	o.Spec = coordinationv1beta1.LeaseCandidateSpec{
		LeaseName: "lock", EmulationVersion: emulation, BinaryVersion: binary, Strategy: oldest, RenewTime: &metav1.MicroTime{Time: time.Now()},
	}
	for _, change := range changes {
		change(o)
	}
	require.NoError(w.t, w.Do(fsm.OpCreate, o))
}

func (w *world) withdraw(name string) {
	w.retry(func() error { return w.Do(fsm.OpDelete, w.candidate(name)) })
}

// answers makes a candidate answer pings as client-go does, by a clock that is ahead, until stop is called.
func (w *world) answers(name string, ahead time.Duration) (stop func()) {
	return w.answersIf(name, ahead, func() bool { return true })
}

// answersIf is answers for a candidate that answers only while awake returns true.
func (w *world) answersIf(name string, ahead time.Duration, awake func() bool) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			_, more, _ := w.History().After(w.State().Revision(), 1)
			if !awake() {
				time.Sleep(100 * time.Millisecond)
				continue
			}
			if o := w.candidate(name); o != nil && o.Spec.PingTime != nil && (o.Spec.RenewTime == nil || o.Spec.PingTime.After(o.Spec.RenewTime.Time)) {
				o.Spec.RenewTime = &metav1.MicroTime{Time: time.Now().Add(ahead)}
				_ = w.Do(fsm.OpUpdate, o) // after a conflict the loop tries again
			}
			select {
			case <-more:
				time.Sleep(10 * time.Millisecond)
			case <-ctx.Done():
			}
		}
	}()
	return sync.OnceFunc(func() {
		cancel()
		<-done
	})
}
