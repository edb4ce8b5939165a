package holders

import (
	"bytes"
	"sort"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
	"github.com/leasehold/leasehold/fsm"
)

const resource = "leases"

// clockTolerance is how far a holder's clock may differ from the node's without being noticed, as in leasehold leases.
const clockTolerance = 2 * time.Second

// reason says what happened to the previous holder.
type reason string

const (
	acquired reason = "acquired" // there was none
	released reason = "released"
	deleted  reason = "deleted"
	expired  reason = "expired"
	replaced reason = "replaced" // while its Lease was valid
	resumed  reason = "resumed"  // it renewed its own expired Lease
	unknown  reason = "unknown"  // expired or replaced: the time of the change is not known
)

// write is an event of a Lease.
type write struct {
	*fsm.Event
	previous, next stored // zero if there was or is no Lease
}

func writeOf(event *fsm.Event) write {
	w := write{Event: event, previous: open(event.Previous)}
	if event.Type != fsm.Deleted {
		w.next = open(event.Object)
	}
	return w
}

// change is a write that changed the holder of a Lease, or with which a holder resumed.
type change struct {
	write
	reason  reason
	late    bool
	written time.Time    // the timestamp that this write stored, or zero
	run     *lastrun.Run // the previous holder's result, or nil
}

// observation is what the node knows about the time of the events that it reads.
type observation struct {
	late    bool // they may be much older than now
	now     time.Time
	applied *timeline
}

// changeOf reports whether a write is a change.
func (o observation) changeOf(w *write) (change, bool) {
	// Both timestamps are by the same clock, so its offset does not matter.
	if bytes.Equal(w.previous.holder, w.next.holder) && (len(w.next.holder) == 0 || w.previous.valid(w.next.renewed)) {
		return change{}, false
	}
	c := change{write: *w, late: o.late}
	if !w.next.renewed.Equal(w.previous.renewed) {
		c.written = w.next.renewed
	}
	if c.reason = o.reasonOf(c); c.reason != acquired && c.reason != resumed {
		last := open(w.Object)
		if run := last.lastRun(); run != nil && run.Started.Time.Equal(w.previous.acquired) {
			c.run = run
		}
	}
	return c, true
}

func (o observation) reasonOf(c change) reason {
	end := c.previous.end
	switch {
	case len(c.previous.holder) == 0:
		return acquired
	case c.Type == fsm.Deleted:
		return deleted
	case len(c.next.holder) == 0:
		return released
	case bytes.Equal(c.previous.holder, c.next.holder):
		return resumed
	case end.IsZero():
		return replaced
	}
	age, measured := o.applied.age(c.Previous.Revision)
	at := o.now
	if o.late && !c.written.IsZero() && c.written.Before(at) {
		at = c.written
	}
	switch {
	case !o.late && age+applyLag >= end.Sub(c.previous.renewed): // even if the holder's clock is ahead
		return expired
	case end.Sub(at) > clockTolerance, at.Before(end) && measured && !o.late:
		return replaced
	case at.Before(end), o.late && c.written.IsZero():
		return unknown
	}
	return expired
}

// timeline records when the node applied its revisions, on the monotonic clock.
type timeline struct{ samples []sample }

// sample covers the revisions after the previous sample's.
type sample struct {
	revision uint64
	at       time.Time
	measured bool // they were committed after at; otherwise before
}

const (
	maxSamples = int(time.Hour / readInterval)
	// applyLag is how much earlier a standby may see a write than this node. It takes over within milliseconds of the expiry.
	applyLag = 250 * time.Millisecond
)

func (t *timeline) add(next sample) {
	if n := len(t.samples); n == 0 || t.samples[n-1].revision < next.revision {
		t.samples = append(t.samples[max(0, n-maxSamples):], next)
	}
}

// age returns an upper bound for the age of a revision if it was measured, and else a lower bound. The last sample must not be of an
// earlier revision.
func (t *timeline) age(revision uint64) (_ time.Duration, measured bool) {
	i := sort.Search(len(t.samples), func(i int) bool { return t.samples[i].revision >= revision })
	return time.Since(t.samples[i].at), t.samples[i].measured && i > 0
}

// result is how a run ended.
type result string

const (
	runSucceeded result = "succeeded"
	runFailed    result = "failed"
	runStopped   result = "stopped"
	runExpired   result = "expired" // its holder stopped renewing without a record
	runUnknown   result = "unknown" // its holder released the Lease without a record
)

func resultOf(run *lastrun.Run) result {
	switch {
	case run.Failed():
		return runFailed
	case run.Stopped:
		return runStopped
	}
	return runSucceeded
}
