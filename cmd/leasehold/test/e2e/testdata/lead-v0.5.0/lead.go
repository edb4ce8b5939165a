package leaselock

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/client-go/util/retry"
	"k8s.io/klog/v2"
)

// The timings of docs/develop/timings.md.
const (
	leaseDuration  = 25 * time.Second
	renewDeadline  = 10 * time.Second
	retryPeriod    = 2 * time.Second
	requestTimeout = 5 * time.Second

	// cancelAfter counts from the renewTime of the last acknowledged write. client-go alone can take 22 s, which leaves no time to stop.
	cancelAfter = 15 * time.Second
	// stopTimeout leaves 5 s of the Lease for the process to exit, and for standbys that compare whole seconds.
	stopTimeout = 5 * time.Second
)

// ErrLost means that [Lead] lost the Lease, and that its function is not running. Test for it with errors.Is.
var ErrLost = errors.New("lost the Lease")

// ErrStillRunning means that [Lead] lost the Lease, and that its function did not return in time. The process must exit. Such an error does
// not match [ErrLost].
var ErrStillRunning = errors.New("the work is still running, so the process must exit")

// Election describes the election that [Lead] joins.
type Election struct {
	// Namespace and Name identify the Lease, and are required. Lead creates the Lease if necessary.
	Namespace, Name string

	_ [0]func() // fields of any type may be added
}

// Term describes one period of leadership.
type Term struct {
	// Token is the fencing token. It is higher than that of every earlier leader.
	Token uint64
	// Identity is the Lease's holderIdentity. It begins with the host name, and is unique to the call of Lead.
	Identity string

	_ [0]func() // fields of any type may be added
}

// Lead waits until it holds a Lease, and then calls work once, in another goroutine. It renews the Lease until work returns, even after
// ctx is canceled. Then it releases the Lease and returns work's error. If ctx is canceled before work starts, it returns ctx.Err().
// It logs failed requests with klog and retries them, even after 401 or 403. It ignores the Timeout and RateLimiter of config.
//
// The context of work is canceled with ctx, and when the Lease is lost. After a loss, work has 5 s to return, during which the Lease does
// not expire. Lead then returns [ErrLost], with only the text of work's error, and may be called again. If work takes longer, Lead
// returns [ErrStillRunning] without waiting for it. Lead can also return ErrLost before work starts.
//
// The lease duration is 25 s. Two leaders can still overlap if one is paused, or if someone deletes or overwrites the Lease. Only
// Term.Token protects against that.
func Lead(ctx context.Context, config *rest.Config, election Election, work func(context.Context, Term) error) error {
	if config == nil || work == nil {
		return errors.New("leaselock.Lead: config and work must not be nil")
	}
	c, err := newCandidate(config, election)
	if err != nil {
		return fmt.Errorf("leaselock.Lead: %w", err)
	}
	elected, stopped := make(chan struct{}), make(chan struct{})
	elector, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Lock: c.lock, Name: election.Name, LeaseDuration: leaseDuration, RenewDeadline: renewDeadline, RetryPeriod: retryPeriod,
		Callbacks: leaderelection.LeaderCallbacks{OnStartedLeading: func(context.Context) { close(elected) }, OnStoppedLeading: func() { close(stopped) }},
	})
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	logger := klog.FromContext(ctx)
	c.electing, c.stop = context.WithCancel(klog.NewContext(context.Background(), logger))
	defer c.stop()
	go func() {
		defer c.stop()
		elector.Run(c.electing)
	}()

	select {
	case <-elected:
	case <-ctx.Done():
	}
	if err = ctx.Err(); err == nil {
		var lost bool
		if lost, err = c.supervise(ctx, work); lost {
			return err
		}
	}
	c.stop()
	<-stopped
	if err := c.release(); err != nil {
		logger.Error(err, "Did not release the Lease, so it will expire", "lock", c.lock.Describe())
	}
	return err
}

// candidate is the Lease client of one elector. It observes the elector's requests.
type candidate struct {
	coordination.LeaseInterface
	lock     *resourcelock.LeaseLock
	electing context.Context
	stop     context.CancelFunc // cancels electing

	wrote atomic.Bool             // a write was attempted
	last  atomic.Pointer[renewal] // nil until a write is acknowledged
}

type renewal struct {
	version  string
	deadline time.Time
}

func newCandidate(config *rest.Config, election Election) (*candidate, error) {
	if causes := validation.IsDNS1123Label(election.Namespace); len(causes) > 0 {
		return nil, fmt.Errorf("invalid namespace %q: %s", election.Namespace, causes[0])
	}
	if causes := validation.IsDNS1123Subdomain(election.Name); len(causes) > 0 {
		return nil, fmt.Errorf("invalid name %q: %s", election.Name, causes[0])
	}
	limited := *config
	limited.Timeout, limited.RateLimiter = requestTimeout, nil
	client, err := coordination.NewForConfig(&limited)
	if err != nil {
		return nil, err
	}
	var random [8]byte
	if _, err := rand.Read(random[:]); err != nil {
		return nil, err
	}
	host, _ := os.Hostname() // only for display
	c := &candidate{LeaseInterface: client.Leases(election.Namespace)}
	c.lock = &resourcelock.LeaseLock{LeaseMeta: metav1.ObjectMeta{Namespace: election.Namespace, Name: election.Name}, Client: c,
		LockConfig: resourcelock.ResourceLockConfig{Identity: fmt.Sprintf("%s_%x", host, random)}}
	return c, nil
}

// supervise runs work after the election was won. Unless the Lease is lost, work has returned or never started.
func (c *candidate) supervise(ctx context.Context, work func(context.Context, Term) error) (lost bool, err error) {
	token, err := strconv.ParseUint(c.last.Load().version, 10, 64)
	if err != nil {
		return false, fmt.Errorf("the resourceVersion is not a fencing token: %w", err)
	}
	loss := fmt.Errorf("%w %s", ErrLost, c.lock.Describe())
	if !c.leads() { // the process was paused
		return true, loss
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	returned := make(chan error, 1)
	go func() {
		err := errors.New("the work called runtime.Goexit") // as t.Fatal does
		defer func() {
			if cause := recover(); cause != nil { // its other goroutines may still be working, so the Lease is not released
				panic(cause)
			}
			returned <- err
		}()
		err = work(ctx, Term{Token: token, Identity: c.lock.Identity()})
	}()
	for c.leads() {
		select {
		case err := <-returned:
			if c.leads() {
				return false, err
			}
			returned <- err
		case <-c.electing.Done():
		case <-time.After(time.Until(c.last.Load().deadline)):
		}
	}
	cancel()
	c.stop()
	select {
	case err := <-returned:
		if err != nil && !errors.Is(err, context.Canceled) {
			return true, fmt.Errorf("%w; the work returned: %v", loss, err)
		}
		return true, loss
	case <-time.After(stopTimeout):
		return true, fmt.Errorf("%v, and after %v %w", loss, stopTimeout, ErrStillRunning)
	}
}

// leads never returns true after it has returned false.
func (c *candidate) leads() bool {
	if !time.Now().Before(c.last.Load().deadline) {
		c.stop()
	}
	return c.electing.Err() == nil
}

// release never clears another holder. It reads before each write, so it may retry after any error.
func (c *candidate) release() error {
	if !c.wrote.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	return retry.OnError(retry.DefaultRetry, func(error) bool { return ctx.Err() == nil }, func() error {
		lease, err := c.LeaseInterface.Get(ctx, c.lock.LeaseMeta.Name, metav1.GetOptions{})
		if err == nil && c.holds(lease) {
			lease.Spec.HolderIdentity = nil
			_, err = c.LeaseInterface.Update(ctx, lease, metav1.UpdateOptions{})
		}
		if apierrors.IsNotFound(err) {
			return nil
		}
		return err
	})
}

func (c *candidate) Leases(string) coordination.LeaseInterface { return c }

// Get stops a leader whose Lease was taken away. client-go would continue until its renew deadline, or acquire the Lease again
// although the token is outdated.
func (c *candidate) Get(ctx context.Context, name string, options metav1.GetOptions) (*coordinationv1.Lease, error) {
	lease, err := c.LeaseInterface.Get(ctx, name, options)
	deleted := apierrors.IsNotFound(err) && !apierrors.IsUnexpectedServerError(err) // not the 404 of a gateway
	if c.last.Load() != nil && (deleted || err == nil && !c.holds(lease)) {
		c.stop()
		return nil, errors.New("the Lease was deleted, or its holder was changed")
	}
	return lease, err
}

func (c *candidate) Create(ctx context.Context, lease *coordinationv1.Lease, options metav1.CreateOptions) (*coordinationv1.Lease, error) {
	return c.write(lease, func() (*coordinationv1.Lease, error) { return c.LeaseInterface.Create(ctx, lease, options) })
}

func (c *candidate) Update(ctx context.Context, lease *coordinationv1.Lease, options metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	return c.write(lease, func() (*coordinationv1.Lease, error) { return c.LeaseInterface.Update(ctx, lease, options) })
}

// write counts from renewTime, which still has its monotonic reading, because client-go may have sent the same time before.
func (c *candidate) write(lease *coordinationv1.Lease, send func() (*coordinationv1.Lease, error)) (*coordinationv1.Lease, error) {
	c.wrote.Store(true)
	stored, err := send()
	if err == nil {
		c.last.Store(&renewal{stored.ResourceVersion, lease.Spec.RenewTime.Add(cancelAfter)})
	}
	return stored, err
}

func (c *candidate) holds(lease *coordinationv1.Lease) bool {
	return lease.Spec.HolderIdentity != nil && *lease.Spec.HolderIdentity == c.lock.Identity()
}
