package check

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/leasehold/leasehold/jepsen/history"
)

// The second opinion comes from porcupine. It searches for an order of the operations on each object, and does not know the order of
// revisions: a revision only names a version. It does not know uids either.

// Limits for one object that keep porcupine's search within memory and time.
const (
	linearClients    = 10
	linearOperations = 1000
)

// unknownRevision names a version that no client saw.
const unknownRevision = math.MaxUint64

// judgeLinear asks porcupine. If porcupine rejects an object and no other checker does, one of the two is wrong. That is a finding about
// the harness.
func judgeLinear(l *log, others []Result) Result {
	r := l.reporter("linear", "O1", "O2", "O3", "O4", "O5", "O7")
	reported := func(key string) bool {
		return slices.ContainsFunc(others, func(other Result) bool {
			return other.More > 0 || slices.ContainsFunc(other.Findings, func(f Finding) bool { return slices.Contains(f.Keys, key) })
		})
	}
	partitions := l.partitions(l.options.LinearOperations)
	r.result.Note = strconv.Itoa(len(partitions)) + " objects"
	for _, ops := range partitions {
		first, verdict := ops[0].Input.(*operation), porcupine.Unknown
		key := first.object.key
		if left := l.options.LinearTimeout - time.Since(r.begun); left > 0 {
			verdict = porcupine.CheckOperationsTimeout(objectModel.ToModel(), ops, left)
		}
		switch {
		case verdict == porcupine.Unknown:
			r.note(Unknown, "linear", instant(l.h.End).about(key), "the porcupine linearizability checker timed out after %s while checking object %s (%d operations)", l.options.LinearTimeout, key, len(ops))
			return r.done()
		case verdict == porcupine.Illegal && reported(key):
			r.result.Verdict, r.result.Note = Broken, "the porcupine checker confirms that the operations on some objects are not linearizable"
		case verdict == porcupine.Illegal:
			r.broke("harness", instant(first.Invoked, first.Index).about(key),
				"bug in the harness: its checkers disagree. Only the porcupine checker finds the history of %s (%d operations) not linearizable", key, len(ops))
		}
		r.result.Checked += len(ops)
	}
	return r.done()
}

// objectModel is the model of one object. Its inputs are of type *operation.
var objectModel = porcupine.NondeterministicModel{
	Init: func() []any { return []any{state{}} },
	Step: func(s, op, _ any) []any { return step(s.(state), op.(*operation)) },
	Hash: func(s any) uint64 { return s.(state).revision },
}

// step returns the states that an operation may leave, or none if its answer is impossible in this state.
func step(s state, op *operation) (next []any) {
	switch {
	case op.entry == nil && op.Outcome == history.Fail:
		if claim(op)(s) {
			next = append(next, s)
		}
		return next
	case op.F == history.Get || op.Request.Same:
		if s.revision == op.Version().Revision {
			next = append(next, s)
		}
		return next
	case op.entry == nil && op.Outcome == history.Info:
		next = append(next, s) // it may never have taken effect
	}
	switch {
	case !s.accepts(op):
		return next
	case op.F == history.Delete:
		return append(next, state{})
	case op.entry == nil:
		return append(next, state{revision: unknownRevision})
	}
	return append(next, state{revision: op.entry.Revision})
}

// partitions returns the operations that porcupine can judge, by object, and at most limit in all.
func (l *log) partitions(limit int) (all [][]porcupine.Operation) {
	byObject := make(map[*object][]*operation)
	for _, op := range l.ops {
		byObject[op.object] = append(byObject[op.object], op)
	}
	for _, first := range l.ops {
		o, ops := first.object, byObject[first.object]
		if o == nil || first != ops[0] || len(ops) > linearOperations || !l.options.own(o.key) || !fitsModel(o, ops) {
			continue
		}
		if partition := l.partition(ops); len(partition) > 0 {
			if limit -= len(partition); limit < 0 {
				break
			}
			all = append(all, partition)
		}
	}
	return all
}

// partition converts the operations on one object. It returns nil if more than linearClients were open at the same time.
func (l *log) partition(ops []*operation) (partition []porcupine.Operation) {
	clients := make(map[string]int)
	var open []int64 // when the open operations return
	for _, op := range ops {
		if !constrainsState(op) {
			continue
		}
		returned := min(op.Returned, l.h.End+1)
		if op.entry != nil {
			returned = max(op.Invoked, min(returned, op.entry.seen))
		}
		if open = append(slices.DeleteFunc(open, func(t int64) bool { return t < op.Invoked }), returned); len(open) > linearClients {
			return nil
		}
		if _, known := clients[op.Process]; !known {
			clients[op.Process] = len(clients)
		}
		partition = append(partition, porcupine.Operation{ClientId: clients[op.Process], Input: op, Call: op.Invoked, Return: returned})
	}
	return partition
}

// fitsModel reports whether the operations on an object explain all its changes, and each acknowledged write has its own revision.
func fitsModel(o *object, ops []*operation) bool {
	unexplained := func(e *entry) bool {
		return e.writer == nil || e.writer.object != o || e.disputed || e.writer.F == history.Delete && !e.deleted
	}
	withoutEntry := func(op *operation) bool {
		return op.Outcome == history.OK && history.Writes(op.F) && op.F != history.Delete && !op.Request.Same && op.entry == nil
	}
	return !o.foreign && !slices.ContainsFunc(o.entries, unexplained) && !slices.ContainsFunc(ops, withoutEntry)
}

// constrainsState reports whether an operation shows or may change the current state of its object.
func constrainsState(op *operation) bool {
	switch {
	case op.F == history.List, op.F == history.Get && op.Request.Revision != "":
		return false
	case op.entry == nil && op.Outcome == history.Fail:
		holds := claim(op) // a claim about the uid alone holds in each state of the model
		return holds != nil && !(holds(state{}) && holds(state{revision: cmp.Or(op.Request.RevisionNumber(), unknownRevision)}))
	case op.F == history.Get || op.Request.Same:
		return op.Version() != nil && op.Version().Revision > 0
	}
	return op.entry != nil || op.Outcome == history.OK || op.object.uncertain(op.Invoked+1)
}
