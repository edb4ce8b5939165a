package check

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/leasehold/leasehold/jepsen/history"
)

// The second opinion comes from porcupine. It searches for an order of the writes and the linearizable reads of each object by itself.
// It does not relate the revisions of different objects, so it cannot judge the changes that a watch delivers, or reads of earlier states.

// Limits for one object that keep porcupine's search within memory and time.
const (
	linearClients    = 10
	linearOperations = 1000
)

// partition is the part of a history that porcupine judges for one object. Each input is a *sighting, or the *operation of a write.
type partition struct {
	object *object
	ops    []porcupine.Operation
}

// judgeLinear asks porcupine. It adds no finding about an object that another checker has reported, because that one says more.
func judgeLinear(l *log, reported map[string]bool) Result {
	r := l.reporter("linear", "O1", "O2", "O3", "O4", "O5", "O7")
	partitions := l.partitions(l.options.LinearOperations)
	r.result.Note = strconv.Itoa(len(partitions)) + " objects"
	for _, p := range partitions {
		key, verdict := p.object.key, porcupine.Unknown
		if left := l.options.LinearTimeout - time.Since(r.begun); left > 0 {
			verdict = porcupine.CheckOperationsTimeout(objectModel.ToModel(), p.ops, left)
		}
		switch {
		case verdict == porcupine.Unknown:
			r.note(Unknown, "linear", instant(l.h.End).about(key), "the porcupine linearizability checker timed out after %s while checking object %s (%d operations)", l.options.LinearTimeout, key, len(p.ops))
			return r.done()
		case verdict == porcupine.Illegal && reported[key]:
			r.result.Verdict, r.result.Note = Broken, "the porcupine checker confirms that the operations on some objects are not linearizable"
		case verdict == porcupine.Illegal:
			r.broke("O5", instant(l.h.End, p.object.ops[0].Index).about(key), "the %d operations on %s are not linearizable: the porcupine checker finds no order that explains their responses", len(p.ops), key)
		}
		r.result.Checked += len(p.ops)
	}
	return r.done()
}

var objectModel = porcupine.NondeterministicModel{
	Init: func() []any { return []any{position{}} },
	Step: func(p, input, _ any) []any { return nextPositions(p.(position), input) },
	Hash: func(p any) uint64 { return p.(position).lastRevision() },
}

// nextPositions returns the positions that an input may leave, or none if its answer is impossible at this position.
func nextPositions(p position, input any) (next []any) {
	if s, ok := input.(*sighting); ok {
		if s.holds(p) {
			next = append(next, p)
		}
		return next
	}
	op := input.(*operation)
	if op.entry != nil {
		if p.allows(op.entry) {
			next = append(next, position{last: op.entry})
		}
		return next
	}
	if op.Outcome == history.Info {
		next = append(next, p) // it may never have taken effect
	}
	for _, to := range p.afterHidden(op) {
		next = append(next, to)
	}
	return next
}

// partitions returns the objects that porcupine can judge, with at most limit operations in all. Lists and initial events are included
// for each object that stays within the limits with them.
func (l *log) partitions(limit int) (all []partition) {
	objects := slices.DeleteFunc(slices.Clone(l.objectsIn[""]), func(o *object) bool {
		return len(o.ops) == 0 || len(o.ops) > linearOperations || !l.options.own(o.key) || !fitsModel(o)
	})
	slices.SortFunc(objects, func(a, b *object) int { return cmp.Compare(a.ops[0].Index, b.ops[0].Index) })
	snapshots := l.snapshotSightings(objects)
	for _, o := range objects {
		ops := l.linearOperationsOf(o, snapshots[o])
		if !searchable(ops) {
			ops = l.linearOperationsOf(o, nil)
		}
		if len(ops) == 0 || !searchable(ops) {
			continue
		}
		if limit -= len(ops); limit < 0 {
			break
		}
		all = append(all, partition{o, ops})
	}
	return all
}

// linearOperationsOf converts the operations that show or may change the current state of an object. It sorts them by their calls.
func (l *log) linearOperationsOf(o *object, snapshots []*sighting) (ops []porcupine.Operation) {
	clients := make(map[string]int)
	add := func(process string, input any, called, returned int64) {
		if _, known := clients[process]; !known {
			clients[process] = len(clients)
		}
		ops = append(ops, porcupine.Operation{ClientId: clients[process], Input: input, Call: called, Return: max(called, min(returned, l.h.End+1))})
	}
	for _, op := range o.ops {
		switch s := sightingOf(op); {
		case s != nil && s.current:
			add(op.Process, s, s.from, s.to)
		case op.entry != nil:
			add(op.Process, op, op.Invoked, min(op.Returned, op.entry.seen))
		case op.removed() || slices.Contains(o.unplaced, op):
			add(op.Process, op, op.Invoked, op.Returned)
		}
	}
	for _, s := range snapshots {
		if s.current && s.op != nil {
			add(s.op.Process, s, s.from, s.to)
		} else if s.current {
			add(s.stream.Process, s, s.from, s.to)
		}
	}
	slices.SortStableFunc(ops, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	return ops
}

// searchable reports whether sorted operations are within the limits for one object.
func searchable(ops []porcupine.Operation) bool {
	var open []int64 // when the open operations return
	for _, op := range ops {
		open = append(slices.DeleteFunc(open, func(t int64) bool { return t < op.Call }), op.Return)
		if len(open) > linearClients {
			return false
		}
	}
	return len(ops) <= linearOperations
}

// fitsModel reports whether the operations on an object explain all its changes, and each acknowledged write has its own revision.
func fitsModel(o *object) bool {
	unexplained := func(e *entry) bool { return e.writer == nil || e.writer.object != o || e.disputed }
	withoutEntry := func(op *operation) bool {
		return op.Outcome == history.OK && history.Writes(op.F) && op.F != history.Delete && !op.Request.Same && op.entry == nil
	}
	return !o.foreign && !slices.ContainsFunc(o.entries, unexplained) && !slices.ContainsFunc(o.ops, withoutEntry)
}
