package coordinated

import (
	"slices"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/leasehold/leasehold/fsm"
)

const (
	// AckTimeout is how long an election waits for the answer to a ping. kube-apiserver waits 5 s. client-go needs the time of two
	// requests, and a timeout below 5 s lets another candidate hold a Lease within 5 s of the holder's end.
	AckTimeout = 3 * time.Second
	// freshFor is how long an answer proves that a candidate runs.
	freshFor = 3 * time.Second
	// gatherFor is how long an election waits after a candidate has appeared, for others that start with it; in total AckTimeout at most.
	gatherFor = 500 * time.Millisecond
	// pingAgain is when a silent candidate of a Lease without a holder is asked again. It doubles each time, up to pingAgainMax.
	pingAgain    = 15 * time.Second
	pingAgainMax = 5 * time.Minute
	// askAtOnce limits the pings of one decision. The best candidates are asked first.
	askAtOnce = 100
	// markAgain is the shortest time between two writes of the same preferredHolder, if the holder removes it.
	markAgain = 10 * time.Second

	// RemoveAfter is the age at which a candidate that is not renewed is removed, as in Kubernetes. At keepAliveAfter it is pinged, and
	// it has at least removeGrace to answer.
	RemoveAfter    = 30 * time.Minute
	keepAliveAfter = 25 * time.Minute
	removeGrace    = time.Minute
	// EndAfter is how long a Lease without candidates and without a holder is kept: candidates may be about to start.
	EndAfter = time.Minute

	// LeaseDuration is the duration in Leases that this package writes, as in Kubernetes, until the holder renews with its own.
	LeaseDuration = 5 * time.Second
)

// deed is a kind of write.
type deed int

const (
	ping   deed = iota // set a candidate's pingTime
	elect              // make a candidate the holder
	prefer             // ask the holder to yield to a candidate
	clearP             // remove the preferred holder
	end                // delete the Lease
	remove             // delete a candidate
)

// action is one write. It is rejected if the object has another revision or uid than when the write was decided.
type action struct {
	deed      deed
	key       fsm.Key // of the object to write
	uid       string
	revision  uint64 // 0: a new object
	candidate string // ping, elect, prefer, remove
	strategy  coordinationv1.CoordinatedLeaseStrategy
	before    string    // elect, prefer, clearP: the holder
	pingTime  time.Time // ping
}

// decision holds the writes to make now, and when to decide again if no event comes.
type decision struct {
	actions []action
	again   time.Time // zero: only after an event
	trouble trouble
}

// trouble is the reason why a Lease has no holder, or not the right one.
type trouble string

const (
	noTrouble trouble = ""
	disagree  trouble = "strategies disagree"
	noAnswer  trouble = "no candidate is responding"
)

func (d *decision) wake(at time.Time) {
	if d.again.IsZero() || at.Before(d.again) {
		d.again = at
	}
}

// ping adds a ping of a contender, unless this decision has one already or has reached askAtOnce.
func (d *decision) ping(c *contender, now, wall time.Time) {
	asked := 0
	for i := range d.actions {
		if d.actions[i].deed == ping {
			if asked++; d.actions[i].key == c.key {
				return
			}
		}
	}
	if asked == askAtOnce {
		d.wake(now.Add(time.Second))
		return
	}
	d.actions = append(d.actions, action{
		deed: ping, key: c.key, uid: c.uid, revision: c.revision, candidate: c.key.Name, pingTime: c.pingTime(wall),
	})
}

// decide applies all rules. It changes only the election's own notes.
func (e *election) decide(now, wall time.Time) (d decision) {
	e.tend(&d, now, wall)
	if e.lease != nil && unknown(e.lease.strategy) {
		return d // another controller elects the holder
	}
	able := e.able()
	if len(able) == 0 {
		e.abandoned(&d, now)
		return d
	}
	strategy, agreed := agreedStrategy(able)
	if !agreed {
		d.trouble = disagree
		return d
	}
	if unknown(strategy) {
		return d
	}
	if e.held(now) {
		e.vacantSince = time.Time{}
		d.wake(e.lease.runsOut())
		e.reign(&d, able, strategy, now, wall)
		return d
	}
	if e.vacantSince.IsZero() {
		e.vacantSince = now
	}
	e.vote(&d, able, strategy, now, wall)
	return d
}

func unknown(strategy coordinationv1.CoordinatedLeaseStrategy) bool {
	return strategy != "" && strategy != coordinationv1.OldestEmulationVersion
}

// tend pings candidates that are not renewed, and removes them if they do not answer.
func (e *election) tend(d *decision, now, wall time.Time) {
	for _, c := range e.contenders {
		age := c.age(now, wall)
		switch {
		case age < keepAliveAfter:
			d.wake(now.Add(keepAliveAfter - age))
		case !c.outstanding():
			d.ping(c, now, wall)
		case age < RemoveAfter || now.Sub(c.asked) < removeGrace:
			d.wake(now.Add(max(RemoveAfter-age, removeGrace-now.Sub(c.asked))))
		default:
			d.actions = append(d.actions, action{deed: remove, key: c.key, uid: c.uid, revision: c.revision, candidate: c.key.Name})
		}
	}
}

// abandoned decides about a Lease without candidates.
func (e *election) abandoned(d *decision, now time.Time) {
	if e.lease == nil {
		return
	}
	if e.held(now) {
		d.wake(e.lease.runsOut())
		if e.lease.preferred != "" {
			e.write(d, action{deed: clearP, before: e.lease.holder})
		}
		return
	}
	if len(e.contenders) > 0 || !e.lease.coordinated {
		return
	}
	from := e.emptySince
	if at := e.lease.runsOut(); at.After(from) {
		from = at
	}
	if at := from.Add(EndAfter); now.Before(at) {
		d.wake(at)
		return
	}
	e.write(d, action{deed: end, before: e.lease.holder})
}

// reign decides whether the holder of a Lease should yield to a better candidate.
func (e *election) reign(d *decision, able []*contender, strategy coordinationv1.CoordinatedLeaseStrategy, now, wall time.Time) {
	var best *contender // first candidate before the holder that is not silent
	for _, c := range able {
		if c.key.Name == e.lease.holder {
			break
		}
		if !c.silent(now) {
			best = c
			break
		}
	}
	switch {
	case best == nil:
		if e.lease.preferred != "" {
			e.write(d, action{deed: clearP, before: e.lease.holder})
		}
		return
	case e.lease.preferred == best.key.Name:
		return
	case best.proven(now):
		m := mark{holder: e.lease.holder, preferred: best.key.Name}
		if e.marked == m && now.Sub(e.markedAt) < markAgain {
			d.wake(e.markedAt.Add(markAgain))
			return
		}
		e.marked, e.markedAt = m, now
		e.write(d, action{deed: prefer, candidate: best.key.Name, strategy: strategy, before: e.lease.holder})
		return
	case best.waiting(now):
		d.wake(best.asked.Add(AckTimeout))
	default:
		d.ping(best, now, wall)
	}
	if e.lease.preferred != "" && !slices.ContainsFunc(able, func(c *contender) bool {
		return c.key.Name == e.lease.preferred && !c.silent(now)
	}) {
		e.write(d, action{deed: clearP, before: e.lease.holder})
	}
}

// vote decides about a Lease without a live holder. It elects the best candidate that has answered, as soon as no better one may still
// answer.
func (e *election) vote(d *decision, able []*contender, strategy coordinationv1.CoordinatedLeaseStrategy, now, wall time.Time) {
	var best *contender
	var silent []*contender
	better := false // a better candidate than best may still answer
	for _, c := range able {
		if c.proven(now) {
			best = c
			break
		}
		switch {
		case c.waiting(now):
			better = true
			d.wake(c.asked.Add(AckTimeout))
		case c.silent(now):
			silent = append(silent, c)
		default:
			better = true
			d.ping(c, now, wall)
		}
	}
	switch {
	case better:
	case best == nil:
		d.trouble = noAnswer
		for _, c := range silent {
			if at := c.askAgain(); now.Before(at) {
				d.wake(at)
			} else {
				d.ping(c, now, wall)
			}
		}
	default:
		if at := e.gathered(able); now.Before(at) {
			d.wake(at)
			return
		}
		e.write(d, action{deed: elect, candidate: best.key.Name, strategy: strategy, before: e.formerHolder()})
	}
}

// gathered returns when to stop waiting for candidates that start at the same time.
func (e *election) gathered(able []*contender) time.Time {
	var last time.Time
	for _, c := range able {
		if c.born.After(last) {
			last = c.born
		}
	}
	if latest := e.vacantSince.Add(AckTimeout - gatherFor); last.After(latest) {
		last = latest
	}
	return last.Add(gatherFor)
}

func (e *election) formerHolder() string {
	if e.lease == nil {
		return ""
	}
	return e.lease.holder
}

// write adds a write of the Lease.
func (e *election) write(d *decision, a action) {
	a.key = fsm.Key{Resource: leases, Namespace: e.key.namespace, Name: e.key.name}
	if e.lease != nil {
		a.uid, a.revision = e.lease.uid, e.lease.revision
	}
	d.actions = append(d.actions, a)
}
