// Package leasestate decides whether a Lease has a working holder, and how its last run ended, for leasehold leases and the node's metrics.
// The web UI has the same rules in JavaScript. All three are tested with the cases of cmd/internal/testkit/leasecases.
package leasestate

import "time"

// Version is what the rules read of one version of a Lease. Its times are by the holder's clock, and zero if unset.
type Version struct {
	HasHolder         bool
	Evicted           bool // the holder is lease.Placeholder
	Acquired, Renewed time.Time
	Duration          time.Duration // 0 if unset
}

// Touched returns the time from which the Lease lasts, or zero. Some locks, such as k8slock's, write only acquireTime.
func (v Version) Touched() time.Time {
	if v.Acquired.After(v.Renewed) {
		return v.Acquired
	}
	return v.Renewed
}

// End returns when the Lease expires by the holder's clock, or zero if it never does.
func (v Version) End() time.Time {
	if !v.HasHolder || v.Touched().IsZero() || v.Duration <= 0 {
		return time.Time{}
	}
	return v.Touched().Add(v.Duration)
}

// State says whether a Lease has a working holder.
type State string

const (
	Free    State = "free"
	Held    State = "held" // also if it never expires
	Expired State = "expired"
	Evicted State = "evicted" // the placeholder keeps other clients waiting, but does no work
	Unknown State = "unknown" // its time is in the future, so it does not show whether the holder is alive
)

// maxFuture allows for an error in both the holder's and the observer's clock.
const maxFuture = 2 * ClockTolerance

// State judges the Lease at a time by the server's clock. That may be before the version was written, while a watch catches up.
func (v Version) State(clock Clock, now time.Time) State {
	switch end := v.End(); {
	case !v.HasHolder:
		return Free
	case !end.IsZero() && !now.Add(clock.Ahead).Before(end):
		return Expired
	case v.Evicted:
		return Evicted
	case !end.IsZero() && !clock.Measured && min(clock.Ahead, v.Touched().Sub(now)) > maxFuture:
		return Unknown
	}
	return Held
}

// Vacant reports whether it is certain that nobody holds the Lease.
func (s State) Vacant() bool { return s != Held && s != Unknown }
