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

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock/internal/election"
	"github.com/leasehold/leasehold/cmd/leasehold/leaselock/internal/lastrun"
)

const (
	// retryPause is what the pause grows by with each failure.
	retryPause = 100 * time.Millisecond
	// A release is retried for releaseTimeout. Its last attempt ends after longestRelease, well within a Pod's default grace period.
	releaseTimeout = 5 * time.Second
	longestRelease = 15 * time.Second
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

	rules election.Waiter
	lease *coordinationv1.Lease // the version that the next write replaces; nil if it must be read
	wrote bool                  // an acquisition may have taken effect

	failures               int // in a row
	failingSince, loggedAt time.Time

	mu   sync.Mutex // guards sent, which supervise reads during keep
	sent time.Time  // when the last acknowledged write was sent, by now
}

func newCandidate(ctx context.Context, config *rest.Config, settings Election) (*candidate, error) {
	if err := settings.validate(); err != nil {
		return nil, err
	}
	var random [8]byte
	if _, err := rand.Read(random[:]); err != nil {
		return nil, err
	}
	host, _ := os.Hostname() // only for display
	prefix := settings.IdentityPrefix
	if prefix == "" {
		prefix = host
	}
	c := &candidate{timings: timingsFor(settings.Duration), host: host, identity: fmt.Sprintf("%s_%x", prefix, random)}
	var err error
	if c.leaseClient, err = newLeaseClient(config, settings.Namespace, settings.Name, election.RequestTimeout(c.duration)); err != nil {
		return nil, err
	}
	c.logger = klog.FromContext(ctx).WithValues("lock", c.key)
	c.background, c.stop = context.WithCancel(detached{ctx})
	return c, nil
}

// keep renews the Lease until ctx ends, or until the Lease is another's or gone.
func (c *candidate) keep(ctx context.Context) {
	c.logger.Info("Successfully acquired lease", "identity", c.identity)
	for due := time.Now().Add(c.untilRenewal()); ; {
		if event := c.next(ctx, due); event != nil && election.Holder(event) == c.identity {
			continue
		}
		tried := time.Now()
		err := c.change(ctx, election.ReadTimeout(c.duration, c.left()), func(next *coordinationv1.Lease) bool {
			return election.Renew(next, c.identity, c.duration, time.Now())
		})
		switch {
		case ctx.Err() != nil, errors.Is(err, errTaken):
			return
		case err != nil:
			due = time.Now().Add(election.RetryPause(c.failed(err, tried, c.renewPeriod/4), askedPause(err), c.left()))
		default:
			c.failures, due = 0, time.Now().Add(c.untilRenewal())
		}
	}
}

func (c *candidate) untilRenewal() time.Duration { return c.sent.Add(c.renewPeriod).Sub(now()) }

// left returns the time until the work must be canceled, unless a renewal succeeds first.
func (c *candidate) left() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sent.Add(c.cancelAfter).Sub(now())
}

func (c *candidate) leads() bool { return c.left() > 0 }

// release frees the Lease, and never clears another holder. The work must have returned. If somebody else has cleared the holder, it tells
// the standbys that they need not wait. result may be nil.
func (c *candidate) release(result *lastrun.Run, deadline time.Time) {
	if !c.wrote {
		return
	}
	free := func(next *coordinationv1.Lease) bool {
		if result != nil {
			metav1.SetMetaDataAnnotation(&next.ObjectMeta, lastrun.Annotation, result.Encode())
		}
		return election.Release(next, c.identity, time.Now())
	}
	ctx, cancel := context.WithTimeout(c.background, shorter(time.Until(deadline), longestRelease))
	defer cancel()
	retrying, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	taken := false
	err := persist(retrying, func() error {
		err := c.change(ctx, c.timeout, free)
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
func (c *candidate) change(ctx context.Context, readTimeout time.Duration, edit func(next *coordinationv1.Lease) bool) error {
	for again := true; ; again = false {
		if c.lease == nil {
			current, err := c.read(ctx, readTimeout)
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
	sent := now()
	if c.lease, err = c.put(ctx, next); err == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.sent = sent
	}
	return err
}

func isFinished(identity string) bool {
	_, done := finished.Get(identity)
	return done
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

// persist calls try until it succeeds or the deadline of ctx has passed, and returns its last error.
func persist(ctx context.Context, try func() error) error {
	for pause := retryPause; ; pause = shorter(2*pause, time.Second) {
		err := try()
		if err == nil {
			return nil
		}
		deadline, _ := ctx.Deadline()
		select {
		case <-ctx.Done():
			return err
		case <-time.After(election.RetryPause(pause, askedPause(err), time.Until(deadline))):
		}
	}
}
