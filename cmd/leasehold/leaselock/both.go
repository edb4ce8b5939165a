package leaselock

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// Both returns a lock that is held only while both from and to are held, so it excludes candidates that use just one of them. To move a controller's
// lock to another server, first deploy Both(oldLock, newLock) to all replicas, and then deploy a version that uses only newLock. A controller that
// runs in several Kubernetes clusters can use Both(localLock, sharedLock) permanently, so that a leader that cannot reach its own cluster steps down.
//
//   - The servers of both locks must be available. A renewal fails if its two writes together take more than an eighth of the lease duration.
//   - A release clears only the locks that this candidate holds. After a failed renewal, it clears neither lock, and both are left to expire.
//   - The two locks must have the same identity. Otherwise Both logs an error and returns a lock with an empty identity whose calls all fail.
//   - Use the result in only one LeaderElector, without coordinated leader election. Do not use from or to anywhere else.
func Both(from, to resourcelock.Interface) resourcelock.Interface {
	if err := validate(from, to); err != nil {
		return newInvalid("Both", err)
	}
	// The new lock comes first, so that a replica without rights to it never takes the old one.
	return &both{parts: [2]*part{{Interface: to, name: "new lock"}, {Interface: from, name: "old lock"}}}
}

// writeShare divides the lease duration into the time for both writes. A rival counts from the first write, and the elector from
// the end of the second. client-go's default timings leave 3 s of 15 for that difference, and rivals lose one by comparing whole seconds.
const writeShare = 8

type both struct {
	parts [2]*part
	// judged is true while the parts remember only versions that the elector has seen or written. From client-go 0.30 on, a leader
	// calls Update without Get. After half a Get, that would overwrite a holder that the elector has never seen.
	judged bool
	// renewed is true from a successful write until a call fails for another reason than the elector's cancellation.
	renewed bool
}

// Get reports the elector as the holder only if it holds both locks, and no holder only if both are free. The raw record changes with
// either lock, so the elector takes over only when both have been still for the longer of their durations.
func (b *both) Get(ctx context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	var records [2]resourcelock.LeaderElectionRecord
	var raws []byte
	var missing error
	for i, p := range b.parts {
		record, raw, err := p.read(ctx)
		if apierrors.IsNotFound(err) {
			missing = err
		} else if err != nil {
			return nil, nil, b.fail(ctx, err)
		}
		records[i], raws = record, append(append(raws, raw...), '\n')
	}
	b.judged = true
	if b.parts[0].missing && b.parts[1].missing {
		return nil, nil, missing
	}
	return combine(b.Identity(), records[0], records[1]), raws, nil
}

func (b *both) Create(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	return b.Update(ctx, record)
}

func (b *both) Update(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	if record.HolderIdentity == "" {
		return b.release(ctx, record)
	}
	if !b.judged {
		return b.fail(ctx, errors.New("both locks must be read before they are written: call Get before Create or Update"))
	}
	limit := time.Duration(record.LeaseDurationSeconds) * time.Second / writeShare
	// client-go repeats a record whose answer was lost. A rival sees the repetition only if it has another time.
	record.RenewTime.Time = time.Now()
	deadline := record.RenewTime.Add(limit)
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for _, p := range b.parts {
		if err := p.write(limited, record); err != nil {
			return b.fail(ctx, err)
		}
	}
	if time.Now().After(deadline) { // the process was paused, or a lock ignores its context
		return b.fail(ctx, fmt.Errorf("writing both locks took more than %s", limit))
	}
	b.renewed = true
	return nil
}

// release does nothing after a failed renewal: client-go then releases first and cancels the leader's work afterwards, so a rival
// could begin beside that work.
func (b *both) release(ctx context.Context, record resourcelock.LeaderElectionRecord) (err error) {
	b.judged = false
	if !b.renewed {
		return errors.New("the locks were not released, because the last renewal failed; they will expire instead")
	}
	for _, p := range b.parts {
		if failure := p.release(ctx, record); err == nil {
			err = failure
		}
	}
	return err
}

func (b *both) fail(ctx context.Context, err error) error {
	b.judged = false
	if !errors.Is(ctx.Err(), context.Canceled) {
		b.renewed = false
	}
	return err
}

func (b *both) RecordEvent(event string) {
	for _, p := range b.parts {
		p.RecordEvent(event)
	}
}

func (b *both) Identity() string { return b.parts[0].Identity() }

func (b *both) Describe() string { return b.parts[1].Describe() + " and " + b.parts[0].Describe() }

// combine returns the record that the elector with the identity self judges.
func combine(self string, first, second resourcelock.LeaderElectionRecord) *resourcelock.LeaderElectionRecord {
	if first.HolderIdentity == "" || first.HolderIdentity == self && second.HolderIdentity != "" {
		first, second = second, first
	}
	if first.HolderIdentity == self && second.HolderIdentity != self {
		// The elector waits for its own half to expire, like any rival. If it tried again at once, an elector that cannot write the
		// other lock would keep this one for ever, and nobody would lead.
		first.HolderIdentity += " (one lock of two)"
	}
	if second.HolderIdentity != "" && second.LeaseDurationSeconds > first.LeaseDurationSeconds {
		first.LeaseDurationSeconds = second.LeaseDurationSeconds
	}
	if second.LeaderTransitions > first.LeaderTransitions {
		first.LeaderTransitions = second.LeaderTransitions
	}
	return &first
}
