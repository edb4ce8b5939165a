package leaselock

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock/internal/election"
	"github.com/leasehold/leasehold/cmd/leasehold/leaselock/internal/lastrun"
)

const (
	// watchLifetime ends a watch whose connection has died unnoticed.
	watchLifetime = 10 * time.Minute
	// The pause before a watch doubles while watches fail, from retryPause up to pollPeriod. While they are refused, it doubles from
	// refusedPause up to watchLifetime.
	refusedPause = 15 * time.Second
)

// errChanged means that a write named a version that is not the current one.
var errChanged = errors.New("the Lease has changed")

// writeError is the error of a write, as opposed to a read.
type writeError struct{ error }

func (e writeError) Unwrap() error { return e.error }

// leaseClient reads, writes and watches one Lease. A Lease without a resourceVersion stands for one that does not exist. The watch only
// saves time: nothing is unsafe if it lags or is forbidden. One goroutine at a time may call its methods.
type leaseClient struct {
	leases               coordination.LeaseInterface
	namespace, name, key string
	timeout              time.Duration
	background           context.Context // lasts as long as the watch should
	logger               klog.Logger

	events chan *coordinationv1.Lease // the newest version that the watch has seen, or nil for a deletion
	newest uint64                     // the last resourceVersion that a method has returned
}

func newLeaseClient(config *rest.Config, namespace, name string, timeout time.Duration) (*leaseClient, error) {
	unlimited := *config
	unlimited.Timeout, unlimited.RateLimiter, unlimited.QPS = 0, nil, -1
	unlimited.Wrap(func(next http.RoundTripper) http.RoundTripper { return retryAfterTransport{next} })
	client, err := coordination.NewForConfig(&unlimited)
	if err != nil {
		return nil, err
	}
	return &leaseClient{leases: client.Leases(namespace), namespace: namespace, name: name, key: namespace + "/" + name, timeout: timeout}, nil
}

func (l *leaseClient) read(ctx context.Context, timeout time.Duration) (*coordinationv1.Lease, error) {
	lease, err := l.request(ctx, timeout, func(ctx context.Context) (*coordinationv1.Lease, error) {
		return l.leases.Get(ctx, l.name, metav1.GetOptions{})
	})
	if isMissing(err) {
		return &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: l.namespace, Name: l.name}}, nil
	}
	return lease, err
}

// put creates or updates. After any error but errChanged, it may still take effect. If the store is too full for the annotations, put
// drops them, because the election matters more. Without the mark, standbys wait longer.
func (l *leaseClient) put(ctx context.Context, next *coordinationv1.Lease) (*coordinationv1.Lease, error) {
	exists := next.ResourceVersion != ""
	next.ManagedFields = nil // the server keeps them
	lease, err := l.request(ctx, l.timeout, func(ctx context.Context) (*coordinationv1.Lease, error) {
		if exists { // the UID in next keeps an update from creating a Lease that was deleted
			return l.leases.Update(ctx, next, metav1.UpdateOptions{})
		}
		return l.leases.Create(ctx, next, metav1.CreateOptions{})
	})
	switch {
	case err == nil:
		return lease, nil
	case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err), exists && isMissing(err):
		return nil, errChanged
	}
	for _, key := range []string{lastrun.Annotation, election.MarkKey} {
		if _, present := next.Annotations[key]; present && exists && isFull(err) {
			delete(next.Annotations, key)
			return l.put(ctx, next)
		}
	}
	return nil, writeError{err}
}

// request returns when ctx ends or the timeout has passed, even while a credential plugin runs, which client-go waits for.
func (l *leaseClient) request(ctx context.Context, timeout time.Duration, send func(context.Context) (*coordinationv1.Lease, error)) (*coordinationv1.Lease, error) {
	asked := new(time.Duration)
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, leadKey{}, asked), timeout)
	defer cancel()
	var lease *coordinationv1.Lease
	done := make(chan error, 1)
	go func() {
		var err error
		lease, err = send(ctx)
		if err != nil && *asked > 0 {
			err = retryAfterError{err, *asked}
		}
		done <- err
	}()
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		select {
		case err = <-done: // its error names the cause
		case <-time.After(retryPause):
			err = ctx.Err()
		}
	}
	if err != nil {
		return nil, err
	}
	if lease.Name != l.name || lease.ResourceVersion == "" {
		return nil, errors.New("the response is not the requested Lease")
	}
	l.newest = versionOf(lease)
	return lease, nil
}

// next returns a version from the watch that is newer than all returned so far. It returns nil at the time until, when ctx ends, and if
// the Lease may have been deleted.
func (l *leaseClient) next(ctx context.Context, until time.Time) *coordinationv1.Lease {
	timer := time.NewTimer(time.Until(until))
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C:
			return nil
		case event := <-l.events:
			if event == nil {
				return nil
			}
			if version := versionOf(event); version > l.newest {
				l.newest = version
				return event
			}
		}
	}
}

// startWatch starts the watch once. Nothing waits for its goroutine, which a credential plugin may hold up.
func (l *leaseClient) startWatch() {
	if l.events != nil {
		return
	}
	l.events = make(chan *coordinationv1.Lease, 1)
	go func() {
		for pause := time.Duration(0); ; {
			began := time.Now()
			switch err := l.watch(); {
			case isRefusal(err) || apierrors.IsTooManyRequests(err):
				if pause < refusedPause {
					l.logger.Info("Cannot watch the Lease, so a takeover may take a few seconds longer", "err", err)
				}
				pause = shorter(longer(2*pause, refusedPause), watchLifetime)
			case err == nil && time.Since(began) > pollPeriod:
				pause = retryPause
			default:
				pause = shorter(longer(2*pause, retryPause), pollPeriod)
			}
			select {
			case <-l.background.Done():
				return
			case <-time.After(wait.Jitter(pause, 0.5)):
			}
		}
	}()
}

// watch runs one watch, which begins with the current state.
func (l *leaseClient) watch() error {
	ctx, cancel := context.WithTimeout(l.background, watchLifetime)
	defer cancel()
	events, err := l.leases.Watch(optional(ctx), metav1.ListOptions{FieldSelector: "metadata.name=" + l.name})
	if err != nil {
		return err
	}
	defer events.Stop()
	for event := range events.ResultChan() {
		if lease, ok := event.Object.(*coordinationv1.Lease); ok && lease.Name == l.name {
			if event.Type == watch.Deleted {
				lease = nil
			}
			replace(l.events, lease)
		}
	}
	return nil
}

// versionOf returns 0 for a resourceVersion that is not a number.
func versionOf(lease *coordinationv1.Lease) uint64 {
	version, _ := strconv.ParseUint(lease.ResourceVersion, 10, 64)
	return version
}

// isMissing does not count the 404 of a gateway that has lost its route.
func isMissing(err error) bool {
	return apierrors.IsNotFound(err) && !apierrors.IsUnexpectedServerError(err)
}

// isFull recognizes Leasehold's quota on the API port, and through kube-apiserver on the etcd port.
func isFull(err error) bool {
	var status *apierrors.StatusError
	return errors.As(err, &status) && (strings.Contains(status.Error(), "exceeded quota") || strings.Contains(status.Error(), "database space exceeded"))
}

// isRefusal reports whether the same request would get the same response.
func isRefusal(err error) bool {
	var status *apierrors.StatusError
	if !errors.As(err, &status) {
		return false
	}
	code := status.ErrStatus.Code
	return code/100 == 4 && code != http.StatusTooManyRequests && code != http.StatusRequestTimeout
}
