package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/outage"
)

// The cluster, each node without a fault, and each heartbeat lease is never without an answer for longer than a bound (D5). The time counts
// from when a fault last touched the leader or a majority.

// fewCalls is the number of unanswered calls in a row to one node that is accepted, however long they take.
const fewCalls = 5

// judgeLiveness judges that each call ends within Patience, and that the cluster and its nodes answer within Recovery.
func judgeLiveness(l *log) Result {
	r := l.reporter("liveness", "D5")
	var acks []int64 // times of answers
	var unserved []*operation
	var writes []*history.Operation
	for _, op := range l.ops {
		if op.Settled == history.Never && l.h.End-op.Invoked > int64(l.options.Patience) {
			r.broke("D5", between(op.Invoked, l.h.End, op.Index), "a request hung: %s, sent at %s, had neither completed nor timed out after %s", op, seconds(op.Invoked), length(l.h.End-op.Invoked))
		}
		if !history.Writes(op.F) {
			continue
		}
		writes = append(writes, op.Operation)
		if op.Served() {
			acks = append(acks, op.Returned)
		} else {
			unserved = append(unserved, op)
		}
	}
	if !l.options.Peer { // the faults of a kube-apiserver's nodes are not on record
		for _, node := range l.faults.nodes {
			r.judgeNode(node)
		}
	}
	slices.Sort(acks)
	r.judgeOutages(append(acks, l.lastWrite), unserved)
	longest := outage.Longest(outage.Find(writes, l.h.End))
	r.result.Checked = len(writes)
	r.result.Note = "longest time without an acknowledged write: " + length(longest.To-longest.From) + " from " + seconds(longest.From) + " into the run (periods with no write in flight do not count)"
	if names := r.faults.names(longest.From, longest.To); len(names) > 0 {
		r.result.Note += ", during " + joinFaults(names)
	}
	return r.done()
}

// judgeOutages judges the times between acknowledged writes. Only writes that failed at a node without a fault prove
// an outage: if there are few clients, all of them may ask a node that is down for a long time.
func (r *reporter) judgeOutages(acks []int64, unserved []*operation) {
	recovery := r.options.Recovery.Nanoseconds()
	for i, to := range acks[1:] {
		from, failed := r.faults.stableSince(acks[i], to), 0
		if to-from <= recovery {
			continue
		}
		for _, op := range unserved {
			if from+recovery < op.Settled && op.Settled <= to && len(r.faults.of(op.Node, op.Invoked, op.Invoked))+len(r.faults.of(op.Node, op.Settled, op.Settled)) == 0 {
				failed++
			}
		}
		if failed > 0 {
			r.broke("D5", between(from, to), "no write was acknowledged for %s starting at %s, although a majority of nodes had no fault. The cluster had %s to recover; after that, %d writes to fault-free nodes still failed",
				length(to-from), seconds(from), r.options.Recovery, failed)
		}
	}
}

// judgeNode judges that a node does not leave all its clients without an answer for longer than Recovery.
func (r *reporter) judgeNode(node string) {
	var answered int64     // time of its last answer
	var calls []*operation // since then
	for _, op := range r.ops {
		switch {
		case op.Node != node || op.Settled == history.Never:
		case op.Served():
			r.judgeUnanswered(answered, calls)
			answered, calls = max(answered, op.Returned), nil
		default:
			calls = append(calls, op)
		}
	}
	r.judgeUnanswered(answered, calls)
}

func (r *reporter) judgeUnanswered(answered int64, calls []*operation) {
	if len(calls) <= fewCalls {
		return
	}
	last := calls[len(calls)-1]
	from, to := max(answered, calls[0].Invoked), last.Settled
	from = r.faults.untouchedSince(last.Node, r.faults.stableSince(from, to), to)
	calls = slices.DeleteFunc(calls, func(op *operation) bool { return op.Invoked < from })
	if to-from > r.options.Recovery.Nanoseconds() && len(calls) > fewCalls {
		r.broke("D5", between(from, to, last.Index, calls[0].Index), "%s was unavailable: it served none of %d requests for %s, starting at %s. No fault affected this node, and a majority of nodes were fault-free. The last request %s",
			last.Node, len(calls), length(to-from), seconds(from), last.outcome())
	}
}

// judgeHeartbeats judges that clients renew each heartbeat lease at its period. Its note counts all missed renewals.
func judgeHeartbeats(l *log) Result {
	r := l.reporter("heartbeat", "D5")
	period := l.options.Heartbeat.Nanoseconds()
	if period <= 0 {
		return r.done()
	}
	renewed := make(map[*object][]int64)
	var lastSent, missed, worst int64
	for _, op := range l.ops {
		if op.object == nil || !history.Writes(op.F) || op.F == history.Delete || !strings.HasPrefix(op.object.key, l.options.HeartbeatKeys) {
			continue
		}
		lastSent = op.Invoked
		if op.Outcome == history.OK {
			r.result.Checked++
			renewed[op.object] = append(renewed[op.object], op.Returned)
		}
	}
	for _, o := range l.objectsIn[""] {
		times := append(renewed[o], lastSent)
		for i, to := range times[1:] {
			missed += max(0, (to-times[i]-period/2)/period)
			worst = max(worst, to-times[i])
			from := l.faults.stableSince(times[i], to)
			if n := (to - from - period/2) / period; n > int64(l.options.HeartbeatMissed) {
				r.broke("D5", between(from, to).about(o.key), "Lease %s was not renewed for %s (%d consecutive renewals missed), although a majority of nodes had no fault", o.key, length(to-from), n)
			}
		}
	}
	r.result.Note = fmt.Sprintf("%d renewals missed, longest gap between renewals: %s", missed, length(worst))
	return r.done()
}
