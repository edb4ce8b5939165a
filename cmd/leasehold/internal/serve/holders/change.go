package holders

import (
	"bytes"
	"sort"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
	"github.com/leasehold/leasehold/cmd/internal/leasestate"
	"github.com/leasehold/leasehold/fsm"
)

const resource = "leases"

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
	end, touched := w.previous.End(), w.next.Touched()
	// Both timestamps are by the same clock, so its offset does not matter.
	if bytes.Equal(w.previous.holder, w.next.holder) && (end.IsZero() || !touched.After(end)) {
		return change{}, false
	}
	c := change{write: *w, late: o.late}
	if !touched.Equal(w.previous.Touched()) {
		c.written = touched
	}
	if c.reason = o.reasonOf(c); c.reason != acquired && c.reason != resumed {
		last := open(w.Object)
		if run := last.lastRun(); w.previous.IsLatest(run) {
			c.run = run
		}
	}
	return c, true
}

func (o observation) reasonOf(c change) reason {
	switch {
	case !c.previous.HasHolder:
		return acquired
	case c.Type == fsm.Deleted:
		return deleted
	case bytes.Equal(c.previous.holder, c.next.holder):
		return resumed
	case c.next.HasHolder:
		return o.reasonOfTakeover(c)
	case c.written.IsZero() && o.reasonOfTakeover(c) == expired: // such as a patch that clears a dead holder
		return expired
	}
	return released
}

// reasonOfTakeover decides whether the previous holder had expired. endingOf in httpapi/ui/page/ending.js does that for the web UI.
func (o observation) reasonOfTakeover(c change) reason {
	end := c.previous.End()
	if end.IsZero() {
		return replaced
	}
	age, measured := o.applied.age(c.Previous.Revision)
	at := o.now
	if o.late && !c.written.IsZero() && c.written.Before(at) {
		at = c.written
	}
	switch {
	case !o.late && age+applyLag >= c.previous.Duration: // even if the holder's clock is ahead
		return expired
	case end.Sub(at) > leasestate.ClockTolerance, at.Before(end) && measured && !o.late:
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
