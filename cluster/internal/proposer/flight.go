package proposer

import (
	"errors"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/leaderview"
	"github.com/leasehold/leasehold/cluster/internal/rpc"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/seeded"
)

const (
	// maxFlights bounds the groups of proposals that are in flight to the leader at once. Meanwhile further proposals
	// gather, which fills the groups under load without a timer, and without a delay when idle. With two, one waits at
	// the leader while the entry with the other is committed, so that every entry has commands of this node.
	maxFlights = 2
	// pause is the wait before a group is sent again to a leader that just refused or dropped it, unless the leader changes.
	pause = 10 * time.Millisecond
	// slowLimit is how many times Config.HungAfter a group may wait on a connection that is alive.
	slowLimit = 4
	// impatience replaces Config.HungAfter with the seeded fault DoubleApply.
	impatience = 50 * time.Millisecond
)

// flight is one group on its way to one leader.
type flight struct {
	proposals []*proposal // empty when it opens the session
	session   *session
	view      leaderview.View
	sent      time.Time
	ended     bool // answered or given up; a later answer is ignored
}

// send sends as many groups as it may. The result is the time after which Run must call send again, 0 if the next event
// is early enough.
func (r *Proposer) send(to leaderview.View) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	r.expire(to, now)
	for to.Leader != "" && len(r.flights) < r.maxFlights && !now.Before(r.resume) {
		f := r.group(to, now)
		if f == nil {
			break
		}
		payload, count := r.encode(f)
		r.flights[f] = struct{}{}
		r.mu.Unlock()
		r.config.Send(to.Leader, payload, count, func(results []fsm.Result, err error) { r.receive(f, results, err) })
		r.mu.Lock()
	}
	switch {
	case len(r.waiting) > 0 && now.Before(r.resume):
		return r.resume.Sub(now)
	case len(r.flights) > 0 && seeded.DoubleApply:
		return impatience / 4
	case len(r.flights) > 0:
		return r.config.HungAfter / 4
	}
	return 0
}

// expire gives up flights that will not be answered in time: those sent before the leader changed, and those on a
// connection that hangs. Their proposals are sent again, with the same session and seq.
func (r *Proposer) expire(to leaderview.View, now time.Time) {
	for f := range r.flights {
		switch {
		case to.Leader != "" && to.Epoch != f.view.Epoch:
			r.requeue(f, true)
		case seeded.DoubleApply && f.view.Leader != r.config.ID && now.Sub(f.sent) > impatience:
			r.requeue(f, true)
		case f.view.Leader != r.config.ID && now.Sub(f.sent) > r.config.HungAfter:
			// On a slow connection, a copy would only queue behind the original.
			if !r.config.Hung(f.view.Leader) || now.Sub(f.sent) > slowLimit*r.config.HungAfter {
				r.requeue(f, true)
			}
		}
	}
}

// requeue ends a flight without an answer and queues its proposals again. uncertain says that its commands may be in a log.
func (r *Proposer) requeue(f *flight, uncertain bool) {
	f.ended = true
	delete(r.flights, f)
	again := make([]*proposal, 0, len(f.proposals)+len(r.waiting))
	for _, p := range f.proposals {
		p.flying = false
		p.uncertain = p.uncertain || uncertain
		if !p.answered {
			again = append(again, p)
			r.bytes += commandSize(&p.command)
		}
	}
	r.config.Again(len(again))
	r.waiting = append(again, r.waiting...)
}

// group forms the next flight: the opening of the session if that is due, or else proposals of up to MaxEntry bytes. It
// returns nil when there is nothing to send.
func (r *Proposer) group(to leaderview.View, now time.Time) *flight {
	f := &flight{session: r.session, view: to, sent: now}
	if !r.session.open {
		if len(r.flights) > 0 {
			return nil
		}
		return f
	}
	size, taken := 0, 0
	for _, p := range r.waiting {
		own := commandSize(&p.command)
		if !p.answered {
			if len(f.proposals) > 0 && size+own > r.config.MaxEntry {
				break
			}
			f.proposals = append(f.proposals, p)
			size += own
		}
		r.bytes -= own
		taken++
	}
	clear(r.waiting[:taken])
	r.waiting = r.waiting[taken:]
	if len(r.waiting) == 0 {
		r.waiting = nil
	}
	if len(f.proposals) == 0 {
		return nil
	}
	return f
}

// encode encodes the commands of a flight one after the other.
func (r *Proposer) encode(f *flight) (payload []byte, count int) {
	if len(f.proposals) == 0 {
		open := fsm.Command{Op: fsm.OpOpenSession, Session: f.session.id, Node: r.config.ID}
		return fsm.AppendCommand(nil, &open), 1
	}
	size := 0
	for _, p := range f.proposals {
		size += commandSize(&p.command)
	}
	payload = make([]byte, 0, size)
	for _, p := range f.proposals {
		p.command.Mark = p.session.mark
		p.flying = true
		p.timing.send(f.view.Leader, len(f.proposals))
		payload = fsm.AppendCommand(payload, &p.command)
	}
	return payload, len(f.proposals)
}

// receive handles the answer to a flight. It never blocks.
func (r *Proposer) receive(f *flight, results []fsm.Result, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if f.ended {
		return
	}
	defer signal(r.wake)
	if err != nil {
		refused := errors.Is(err, rpc.ErrNotApplied)
		if refused {
			r.failLate(f)
		}
		r.requeue(f, !refused)
		r.resume = time.Now().Add(r.pause)
		return
	}
	f.ended = true
	delete(r.flights, f)
	if len(f.proposals) == 0 {
		r.acceptOpening(f.session, results[0])
		return
	}
	var revision uint64
	answered := f.proposals[:0]
	for i, p := range f.proposals {
		p.flying = false
		if r.accept(p, results[i]) {
			p.command.Object = nil // saves memory: if this node lags, many proposals wait for its machine
			answered = append(answered, p)
			revision = max(revision, results[i].Revision)
		}
	}
	if r.config.Machine.State().Revision() >= revision || seeded.AckEarly {
		release(answered)
		return
	}
	r.unapplied = append(r.unapplied, answeredFlight{proposals: answered, revision: revision})
	r.unappliedCount += len(answered)
	signal(r.answered)
}

// failLate fails the proposals of a refused flight that are in no log and could only be committed after their deadline. Their callers
// would get an unknown outcome, and their retries would conflict with them.
func (r *Proposer) failLate(f *flight) {
	if r.config.CommitTime == nil {
		return
	}
	committed := time.Now().Add(r.config.CommitTime())
	for _, p := range f.proposals {
		if !p.answered && !p.uncertain && !p.expires.IsZero() && p.expires.Before(committed) {
			r.answer(p, fsm.Result{}, ErrUnavailable)
			close(p.done)
		}
	}
}

// acceptOpening handles the result of the command that opens s. A rejection also applies to the proposals that wait for it.
func (r *Proposer) acceptOpening(s *session, result fsm.Result) {
	if result.Outcome == fsm.Accepted {
		s.open = true
		return
	}
	r.replaceSession(s, result)
	waiting := r.waiting
	r.waiting, r.bytes = nil, 0
	for _, p := range waiting {
		if r.accept(p, fsm.Result{Outcome: fsm.Ended, Revision: result.Revision}) {
			release([]*proposal{p})
		}
	}
}

// replaceSession replaces a session that the machine has rejected, unless that was done already.
func (r *Proposer) replaceSession(rejected *session, result fsm.Result) {
	if rejected == r.session {
		r.config.Logger.Warn("this node's session for deduplicating retried writes has expired; opening a new one", "revision", result.Revision)
		r.session = newSession()
	}
}

// accept handles the result of p. It returns false if p was queued to be sent again.
func (r *Proposer) accept(p *proposal, result fsm.Result) bool {
	if p.answered { // its caller gave up, so Stale says nothing about the session
		return true
	}
	if result.Outcome != fsm.Ended && result.Outcome != fsm.Stale {
		r.answer(p, result, nil)
		return true
	}
	r.replaceSession(p.session, result)
	// A reverted process has forgotten the copies that it sent. Only an unchanged revision proves that none was applied.
	if p.uncertain || result.Revision != p.revision {
		r.answer(p, fsm.Result{}, ErrUnknownOutcome)
		return true
	}
	r.enqueue(p)
	return false
}
