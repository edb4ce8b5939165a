//go:build go1.25

// The go line of this module selects the old timers, with which testing/synctest does not work.
//go:debug asynctimerchan=0

package leaselock_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/klog/v2"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

func TestMain(m *testing.M) {
	klog.SetLogger(logr.Discard())
	m.Run()
}

// timings configures an elector and the timeout of its requests.
type timings struct {
	lease, renew, retry, timeout time.Duration
	release                      bool
}

var defaults = timings{lease: 15 * time.Second, renew: 10 * time.Second, retry: 2 * time.Second, timeout: 5 * time.Second}

func (t timings) releasing() timings {
	t.release = true
	return t
}

// world runs client-go's electors and LeaseLocks in simulated time. Its two servers store one Lease each.
type world struct {
	t        *testing.T
	from, to *server
	running  sync.WaitGroup

	mu      sync.Mutex // guards the fields below, the servers and the links
	leading map[string]context.Context
	// overlaps has an entry for each elector that began to lead beside another, cleared one for each release of another's hold.
	overlaps, cleared []string
	terms             int
}

// simulate returns the world after all its electors have ended.
func simulate(t *testing.T, scenario func(*world)) (w *world) {
	synctest.Test(t, func(t *testing.T) {
		w = &world{t: t, from: &server{}, to: &server{watches: map[chan watch.Event]*link{}}, leading: map[string]context.Context{}}
		t.Cleanup(w.running.Wait)
		scenario(w)
	})
	return w
}

// kind makes a replica's lock from its locks at the two servers.
type kind func(from, to resourcelock.Interface) resourcelock.Interface

func oldAlone(from, _ resourcelock.Interface) resourcelock.Interface { return from }
func newAlone(_, to resourcelock.Interface) resourcelock.Interface   { return to }
func multiLock(from, to resourcelock.Interface) resourcelock.Interface {
	return &resourcelock.MultiLock{Primary: from, Secondary: to}
}

var both kind = leaselock.Both

type replica struct {
	w        *world
	id       string
	timings  timings
	from, to *link
	stop     context.CancelFunc
	ended    chan struct{}
}

func (w *world) replica(id string, timings timings) *replica {
	r := &replica{w: w, id: id, timings: timings, ended: make(chan struct{})}
	r.from, r.to = &link{r: r, server: w.from}, &link{r: r, server: w.to}
	return r
}

func (r *replica) run(kind kind) *replica {
	elector, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Lock:          kind(r.from.lock(), r.to.lock()),
		LeaseDuration: r.timings.lease, RenewDeadline: r.timings.renew, RetryPeriod: r.timings.retry, ReleaseOnCancel: r.timings.release,
		Callbacks: leaderelection.LeaderCallbacks{OnStartedLeading: r.work, OnStoppedLeading: func() {}},
	})
	require.NoError(r.w.t, err)
	var ctx context.Context
	ctx, r.stop = context.WithCancel(r.w.t.Context())
	r.w.running.Go(func() {
		defer close(r.ended)
		elector.Run(ctx)
	})
	return r
}

// work lasts until the elector cancels ctx.
func (r *replica) work(ctx context.Context) {
	if others := r.w.leaders(); len(others) > 0 && ctx.Err() == nil {
		r.w.locked(func() { r.w.overlaps = append(r.w.overlaps, fmt.Sprint(r.id, " beside ", others)) })
	}
	r.w.locked(func() { r.w.leading[r.id], r.w.terms = ctx, r.w.terms+1 })
}

func (r *replica) set(f fault) {
	r.from.set(f)
	r.to.set(f)
}

func (r *replica) kill() {
	r.set(refused)
	r.stop()
}

func (w *world) leaders() (ids []string) {
	w.locked(func() {
		for id, work := range w.leading {
			if work.Err() == nil {
				ids = append(ids, id)
			}
		}
	})
	return ids
}

// after lets time pass, and returns the leaders.
func (w *world) after(d time.Duration) []string {
	time.Sleep(d)
	synctest.Wait()
	return w.leaders()
}

func (w *world) holders() (holders [2]string) {
	w.locked(func() { holders = [2]string{w.from.holder(), w.to.holder()} })
	return holders
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

type server struct {
	lease   *coordinationv1.Lease
	version int
	watches map[chan watch.Event]*link
}

// publish sends an event to the watches whose links are healthy.
func (s *server) publish(kind watch.EventType, lease *coordinationv1.Lease) {
	for events, l := range s.watches {
		if l.fault == healthy {
			events <- watch.Event{Type: kind, Object: lease.DeepCopy()}
		}
	}
}

func (s *server) holder() string {
	if s.lease == nil {
		return ""
	}
	return *s.lease.Spec.HolderIdentity
}

// fault delays or refuses the requests that are sent while it is set.
type fault struct {
	request, answer time.Duration
	refuse          bool
	onlyWrites      bool // reads are unharmed
}

var (
	healthy  = fault{}
	silent   = fault{request: time.Hour}
	refused  = fault{refuse: true}
	readOnly = fault{refuse: true, onlyWrites: true}
)

// link is a replica's client of one server.
type link struct {
	coordination.LeaseInterface
	r      *replica
	server *server
	fault  fault
}

var leases = coordinationv1.Resource("leases")

func (l *link) lock() resourcelock.Interface {
	return &resourcelock.LeaseLock{
		LeaseMeta: metav1.ObjectMeta{Namespace: "ns", Name: "lock"}, Client: l, LockConfig: resourcelock.ResourceLockConfig{Identity: l.r.id},
	}
}

func (l *link) set(f fault) { l.r.w.locked(func() { l.fault = f }) }

func (l *link) Leases(string) coordination.LeaseInterface { return l }

func (l *link) Get(ctx context.Context, name string, _ metav1.GetOptions) (*coordinationv1.Lease, error) {
	return l.call(ctx, false, func() error {
		if l.server.lease == nil {
			return apierrors.NewNotFound(leases, name)
		}
		return nil
	})
}

func (l *link) Create(ctx context.Context, lease *coordinationv1.Lease, _ metav1.CreateOptions) (*coordinationv1.Lease, error) {
	return l.call(ctx, true, func() error {
		if l.server.lease != nil {
			return apierrors.NewAlreadyExists(leases, lease.Name)
		}
		l.store(lease)
		return nil
	})
}

func (l *link) Update(ctx context.Context, lease *coordinationv1.Lease, _ metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	return l.call(ctx, true, func() error {
		if l.server.lease == nil || l.server.lease.ResourceVersion != lease.ResourceVersion {
			return apierrors.NewConflict(leases, lease.Name, errors.New("another version"))
		}
		if holder := l.server.holder(); *lease.Spec.HolderIdentity == "" && holder != "" && holder != l.r.id {
			l.r.w.cleared = append(l.r.w.cleared, l.r.id+" cleared "+holder)
		}
		l.store(lease)
		return nil
	})
}

func (l *link) store(lease *coordinationv1.Lease) {
	l.server.version++
	l.server.lease = lease.DeepCopy()
	l.server.lease.ResourceVersion = strconv.Itoa(l.server.version)
	l.server.publish(watch.Modified, l.server.lease)
}

// call returns an empty Lease with an error, as client-go's clients do.
func (l *link) call(ctx context.Context, write bool, serve func() error) (lease *coordinationv1.Lease, err error) {
	ctx, cancel := context.WithTimeout(ctx, l.r.timings.timeout)
	defer cancel()
	var f fault
	l.r.w.locked(func() { f = l.fault })
	if f.onlyWrites && !write {
		f = healthy
	}
	if !travel(ctx, f.request) {
		return &coordinationv1.Lease{}, ctx.Err()
	}
	if f.refuse {
		return &coordinationv1.Lease{}, errors.New("refused")
	}
	l.r.w.locked(func() { err, lease = serve(), l.server.lease.DeepCopy() })
	if !travel(ctx, f.answer) {
		err = ctx.Err()
	}
	if err != nil {
		return &coordinationv1.Lease{}, err
	}
	return lease, nil
}

func travel(ctx context.Context, delay time.Duration) (arrived bool) {
	select {
	case <-ctx.Done():
	case <-time.After(delay + time.Millisecond):
	}
	return ctx.Err() == nil
}
