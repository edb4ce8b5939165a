package leaselock

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	"k8s.io/utils/lru"
)

const (
	// markKey is the annotation that names a holder whose work stops before its duration ends. Its release removes it. leasehold lock
	// reads and writes it too.
	markKey = "leasehold/stops-in-time"

	// retryPause is what the pause grows by with each failure.
	retryPause     = 100 * time.Millisecond
	releaseTimeout = 5 * time.Second
)

// finished holds the identities of this process's calls of Lead that do no work any more, but may still be named in a Lease. It is
// global because calls share nothing else. Without an entry, a later call only waits longer.
var finished = lru.New(10000)

var errTaken = errors.New("the Lease was deleted, or its holder was changed")

// candidate holds a Lease at most once. Its methods run one after the other: acquire, keep and release.
type candidate struct {
	*leaseClient
	timings
	host, identity string
	leaders        *notifier
	stop           context.CancelFunc // cancels background

	lease    *coordinationv1.Lease // the version that the next write replaces; nil if it must be read
	acquired *metav1.MicroTime
	waited   int64 // see run.Waited
	wrote    bool  // an acquisition may have taken effect

	failures               int // in a row
	failingSince, loggedAt time.Time

	mu   sync.Mutex // guards sent, which supervise reads during keep
	sent time.Time  // when the last acknowledged write was sent
}

func newCandidate(ctx context.Context, config *rest.Config, election Election) (*candidate, error) {
	if err := election.validate(); err != nil {
		return nil, err
	}
	var random [8]byte
	if _, err := rand.Read(random[:]); err != nil {
		return nil, err
	}
	host, _ := os.Hostname() // only for display
	prefix := election.IdentityPrefix
	if prefix == "" {
		prefix = host
	}
	c := &candidate{timings: timingsFor(election.Duration), host: host, identity: fmt.Sprintf("%s_%x", prefix, random)}
	var err error
	if c.leaseClient, err = newLeaseClient(config, election.Namespace, election.Name, c.requestTimeout); err != nil {
		return nil, err
	}
	c.logger = klog.FromContext(ctx).WithValues("lock", c.key)
	c.background, c.stop = context.WithCancel(detached{ctx})
	return c, nil
}

// keep renews the Lease until ctx ends, or until the Lease is another's or gone.
func (c *candidate) keep(ctx context.Context) {
	c.logger.Info("Successfully acquired lease", "identity", c.identity)
	for due := c.sent.Add(c.renewPeriod); ; {
		if event := c.next(ctx, due); event != nil && holder(event) == c.identity {
			continue
		}
		tried := time.Now()
		err := c.change(ctx, func(next *coordinationv1.Lease) bool {
			held := holder(next) == c.identity
			c.stamp(next)
			return held
		})
		switch {
		case ctx.Err() != nil, errors.Is(err, errTaken):
			return
		case err != nil:
			due = time.Now().Add(c.failed(err, tried, c.renewPeriod/4))
		default:
			c.failures, due = 0, c.sent.Add(c.renewPeriod)
		}
	}
}

// deadline returns when the work must be canceled, unless a renewal succeeds first.
func (c *candidate) deadline() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sent.Add(c.cancelAfter)
}

func (c *candidate) leads() bool { return time.Now().Before(c.deadline()) }

// release frees the Lease, and never clears another holder. The work must have returned. If somebody else has cleared the holder, it tells
// the standbys that they need not wait. result may be nil.
func (c *candidate) release(result *run, deadline time.Time) {
	if !c.wrote {
		return
	}
	free := func(next *coordinationv1.Lease) bool {
		ours := holder(next) == c.identity || holder(next) == "" && next.Annotations[markKey] == c.identity
		now := metav1.NowMicro()
		next.Spec.HolderIdentity, next.Spec.RenewTime = nil, &now
		delete(next.Annotations, markKey)
		result.record(next)
		return ours
	}
	ctx, cancel := context.WithTimeout(c.background, shorter(releaseTimeout, time.Until(deadline)))
	defer cancel()
	taken := false
	err := persist(ctx, func() error {
		err := c.change(ctx, free)
		if taken = errors.Is(err, errTaken); taken {
			return nil
		}
		return err
	})
	if err == nil && !taken {
		c.logger.Info("Released the Lease")
		return
	}
	finished.Add(c.identity, nil) // even if the Lease is another's, an acquisition that timed out can still take effect
	if err != nil {
		c.logger.Error(err, "Failed to release the Lease; standbys must wait until it expires")
	}
}

// change writes an edited copy of the Lease. If the Lease has changed, it reads it and tries once more. If edit returns false, the
// version is not this candidate's to change, and the result is errTaken.
func (c *candidate) change(ctx context.Context, edit func(next *coordinationv1.Lease) bool) error {
	for again := true; ; again = false {
		if c.lease == nil {
			current, err := c.read(ctx)
			if err != nil {
				return err
			}
			c.lease = current
		}
		next := c.lease.DeepCopy()
		if !edit(next) {
			return errTaken
		}
		if err := c.write(ctx, next); !errors.Is(err, errChanged) || !again {
			return err
		}
	}
}

// write forgets the Lease if it fails, so that a read comes next.
func (c *candidate) write(ctx context.Context, next *coordinationv1.Lease) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	sent := time.Now()
	if c.lease, err = c.put(ctx, next); err == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.sent = sent
	}
	return err
}

// stamp makes next a renewal by this candidate. client-go sees a renewal only by a new renewTime.
func (c *candidate) stamp(next *coordinationv1.Lease) {
	identity, now, seconds := c.identity, metav1.NowMicro(), int32(c.duration/time.Second)
	next.Spec.HolderIdentity, next.Spec.RenewTime, next.Spec.LeaseDurationSeconds = &identity, &now, &seconds
	metav1.SetMetaDataAnnotation(&next.ObjectMeta, markKey, identity)
}

// isOwn reports whether no work runs under an identity because it is this waiting candidate's, or that of a finished call.
func (c *candidate) isOwn(identity string) bool {
	_, done := finished.Get(identity)
	return done || identity == c.identity
}

// failed counts and logs the failure of an attempt that began at tried, and returns the pause before the next: up to longest, plus jitter.
func (c *candidate) failed(err error, tried time.Time, longest time.Duration) time.Duration {
	if c.failures++; c.failures == 1 {
		c.failingSince = tried
	}
	if time.Since(c.loggedAt) >= pollPeriod {
		message := "Error retrieving lease lock" // client-go's messages, which users search for
		if errors.As(err, new(writeError)) {
			message = "Failed to update lease"
		}
		c.loggedAt = time.Now()
		c.logger.Error(err, message)
	}
	pause := time.Duration(c.failures) * retryPause
	if isRefusal(err) {
		pause = longest
	}
	return wait.Jitter(shorter(pause, longest), 0.5)
}

// persist calls try until it succeeds or ctx ends, and returns its last error.
func persist(ctx context.Context, try func() error) error {
	for pause := retryPause; ; pause = shorter(2*pause, time.Second) {
		err := try()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(pause):
		}
	}
}

func holder(lease *coordinationv1.Lease) string {
	if lease.Spec.HolderIdentity == nil {
		return ""
	}
	return *lease.Spec.HolderIdentity
}
