package leaselock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/klog/v2"
)

// ReleasingLock is a controller-runtime lock that is released once the manager has stopped all its work, so that another replica need not
// wait for it to expire. Set it as the manager's LeaderElectionResourceLockInterface, and start the manager with [ReleasingLock.Run].
type ReleasingLock struct {
	lock      resourcelock.Interface
	deadlines chan time.Time // by when the work must have stopped, after the latest successful write; compare with now

	mu     sync.Mutex // guards the fields below
	wrote  bool       // a write was attempted
	led    bool       // a write has succeeded
	failed bool       // since the last successful write, a call has failed for another reason than the elector's cancellation
	// renewal is the context of the latest call. Its deadline is the elector's RenewDeadline, so once that has passed, the elector has given up.
	renewal context.Context
	// second is the renewTime of the last write, and sent is when it was first sent. A standby compares whole seconds, so it may not
	// see a later write with the same one.
	second int64
	sent   time.Time
}

// minReleasingSeconds leaves time for a renewal before the deadline, although standbys compare renewal times in whole seconds.
const minReleasingSeconds = 3

// Releasing wraps lock, which may be the result of [Both], in a [ReleasingLock]. Use the result in only one manager, and do not use lock
// anywhere else. The lease duration must be at least 3 s, or every attempt to acquire the lock fails.
func Releasing(lock resourcelock.Interface) *ReleasingLock {
	if isNil(lock) {
		lock = newInvalid("Releasing", errors.New("the lock is nil"))
	}
	return &ReleasingLock{lock: lock, deadlines: make(chan time.Time, 1)}
}

// Run calls start, normally the manager's Start method, and returns its error. If start returns nil, Run first releases the lock, provided
// that this replica still holds it. Run retries the release for up to 5 s, and logs a failure instead of returning it. The lock is left to
// expire if start returns an error (for example, after a shutdown timeout) or if the last renewal failed.
//
// start must not return nil until leader election and all work have stopped. Manager.Start meets this requirement unless GracefulShutdownTimeout is 0.
//
// A manager that loses its Lease during shutdown may keep waiting for its work, or return nil while the work is still running. Run
// therefore returns [ErrStillRunning] if start returns nil after renewals have failed for the manager's RenewDeadline. Run also returns that error,
// without waiting for start, if no renewal has succeeded for four fifths of the lease duration. Exit the process when Run returns.
func (l *ReleasingLock) Run(ctx context.Context, start func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	returned := make(chan error, 1)
	go call(func() error { return start(ctx) }, returned)
	if err := l.await(returned); err != nil {
		return err
	}
	if err := l.release(detached{ctx}); errors.Is(err, ErrStillRunning) {
		return err
	} else if err != nil {
		klog.FromContext(ctx).Error(err, "Failed to release the Lease; standbys must wait until it expires", "lock", l.Describe())
	}
	return nil
}

// await returns the error of start, unless a deadline passes first.
func (l *ReleasingLock) await(returned <-chan error) error {
	for deadline := now().Add(forever); ; {
		timer := time.NewTimer(shorter(deadline.Sub(now()), resumeCheck))
		select {
		case err := <-returned:
			timer.Stop()
			return err
		case deadline = <-l.deadlines:
			timer.Stop()
		case <-timer.C:
			if !now().Before(deadline) && len(l.deadlines) == 0 {
				return l.stillRunning()
			}
		}
	}
}

func (l *ReleasingLock) stillRunning() error {
	return fmt.Errorf("%v %s, and %w", ErrLost, l.Describe(), ErrStillRunning)
}

func (l *ReleasingLock) release(ctx context.Context) error {
	l.mu.Lock()
	wrote, lost, failed := l.wrote, l.led && expired(l.renewal), l.led && l.failed
	l.mu.Unlock()
	switch {
	case !wrote:
		return nil
	case lost: // a manager that has lost the election stops waiting for its work, and can still return nil
		return l.stillRunning()
	case failed:
		return errors.New("the last renewal failed")
	}
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	release := func(lock resourcelock.Interface) func() error {
		return func() error { return persist(ctx, func() error { return clearOwn(ctx, lock) }) }
	}
	if b, ok := l.lock.(*both); ok { // each on its own, so that one server's failure does not keep the other's lock held
		return utilerrors.AggregateGoroutines(release(b.parts[0].Interface), release(b.parts[1].Interface))
	}
	return release(l.lock)()
}

func clearOwn(ctx context.Context, lock resourcelock.Interface) error {
	record, _, err := lock.Get(ctx)
	if isMissing(err) || err == nil && record.HolderIdentity != lock.Identity() {
		return nil
	}
	if err != nil {
		return err
	}
	record.HolderIdentity, record.LeaseDurationSeconds, record.RenewTime = "", 1, metav1.Now() // as client-go does
	return lock.Update(ctx, *record)
}

// Get implements resourcelock.Interface.
func (l *ReleasingLock) Get(ctx context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	record, raw, err := l.lock.Get(ctx)
	l.note(ctx, err)
	return record, raw, err
}

// Create implements resourcelock.Interface.
func (l *ReleasingLock) Create(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	return l.write(ctx, record, l.lock.Create)
}

// Update implements resourcelock.Interface. It ignores the release that LeaderElectionReleaseOnCancel requests, because the manager
// requests it even after a shutdown timeout, when work may still be running.
func (l *ReleasingLock) Update(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	if record.HolderIdentity == "" {
		return nil
	}
	return l.write(ctx, record, l.lock.Update)
}

// RecordEvent implements resourcelock.Interface.
func (l *ReleasingLock) RecordEvent(event string) { l.lock.RecordEvent(event) }

// Identity implements resourcelock.Interface.
func (l *ReleasingLock) Identity() string { return l.lock.Identity() }

// Describe implements resourcelock.Interface.
func (l *ReleasingLock) Describe() string { return l.lock.Describe() }

func (l *ReleasingLock) write(ctx context.Context, record resourcelock.LeaderElectionRecord, send func(context.Context, resourcelock.LeaderElectionRecord) error) error {
	if record.LeaseDurationSeconds < minReleasingSeconds {
		return fmt.Errorf("leaselock.Releasing: the lease duration is %d s, and must be at least %d s", record.LeaseDurationSeconds, minReleasingSeconds)
	}
	l.mu.Lock()
	if l.wrote = true; record.RenewTime.Unix() != l.second {
		l.second, l.sent = record.RenewTime.Unix(), now()
	}
	l.mu.Unlock()
	if err := send(ctx, record); err != nil {
		l.note(ctx, err)
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.led, l.failed, l.renewal = true, false, nil
	replace(l.deadlines, l.sent.Add(time.Duration(record.LeaseDurationSeconds)*time.Second/5*4))
	return nil
}

// note records a read, or a write that has failed.
func (l *ReleasingLock) note(ctx context.Context, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failed = l.failed || err != nil && !errors.Is(ctx.Err(), context.Canceled)
	if !expired(l.renewal) {
		l.renewal = ctx
	}
}

func expired(ctx context.Context) bool {
	return ctx != nil && errors.Is(ctx.Err(), context.DeadlineExceeded)
}
