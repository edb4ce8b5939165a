package leasestate

import (
	"math"
	"time"
)

// ClockTolerance is the largest difference between two clocks that is not corrected.
const ClockTolerance = 2 * time.Second

// Clock is what an observer knows about the clock that wrote the times of a Lease.
type Clock struct {
	Ahead    time.Duration // of the server's clock
	Measured bool          // by a write that was seen at once; otherwise Ahead is a lower bound
}

// Sighting is a version of a Lease at the time when an observer gets it.
type Sighting struct {
	Previous, Next Version // Previous is zero if there is none
	SameHolder     bool
	Now            time.Time // by the server's clock
	Fresh          bool      // Next was written just now, and no version was missed
}

// Found returns the sighting of a version that may have been seen before.
func Found(v Version, now time.Time) Sighting {
	return Sighting{Previous: v, Next: v, SameHolder: true, Now: now}
}

// After returns what is known after a sighting. A time in the future always shows a clock that is ahead. Only a renewal shows one that is
// behind, because an old Lease that is restored from a file must not pass for held.
func (c Clock) After(s Sighting) Clock {
	touched := s.Next.Touched()
	if touched.IsZero() {
		return Clock{}
	}
	renewal := s.SameHolder && touched.After(s.Previous.Touched())
	ahead := touched.Sub(s.Now)
	switch {
	case !s.Next.HasHolder, touched.Equal(s.Previous.Touched()): // a release or an edit: the times are by the same clock as before
	case renewal && s.Fresh:
		c = Clock{Ahead: ahead, Measured: true}
	case !renewal:
		c = Clock{Measured: s.Fresh}
	}
	if c.Ahead = max(c.Ahead, ahead); c.Ahead.Abs() <= ClockTolerance {
		c.Ahead = 0
	}
	c.Measured = c.Measured && c.Ahead < math.MaxInt64 // a Duration ends at 292 years
	return c
}
