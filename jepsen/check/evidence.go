package check

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
)

// evidence is when a finding happened, and the history lines and keys that show it.
type evidence struct {
	from, to int64 // to is when it was known
	lines    []int64
	keys     []string
}

func between(from, to int64, lines ...int64) evidence { return evidence{from, to, lines, nil} }

func instant(t int64, lines ...int64) evidence { return between(t, t, lines...) }

// about sets the objects concerned.
func (p evidence) about(keys ...string) evidence {
	p.keys = keys
	return p
}

// and adds the line that first showed an entry, unless the entry is nil.
func (p evidence) and(e *entry) evidence {
	if e != nil {
		p.lines = append(slices.Clip(p.lines), e.line)
	}
	return p
}

// proof returns an operation, and further lines, as evidence.
func (op *operation) proof(lines ...int64) evidence {
	p := between(op.Invoked, op.Settled, append([]int64{op.Index}, lines...)...)
	if op.Settled == history.Never && op.entry != nil {
		p.to = op.entry.seen
	}
	switch {
	case op.entry != nil:
		return p.about(op.entry.Key)
	case op.object != nil:
		return p.about(op.object.key)
	}
	return p
}

// proof returns the first observation of an entry as evidence.
func (e *entry) proof() evidence { return instant(e.seen, e.line).about(e.Key) }

// String describes an operation by its kind, key, process and node.
func (op *operation) String() string {
	return strings.TrimSpace(op.F+" "+op.Request.Key) + " by client " + op.Process + op.atNode()
}

func (op *operation) atNode() string {
	if op.Node == "" {
		return ""
	}
	return " on " + op.Node
}

// outcome describes the answer to an operation.
func (op *operation) outcome() string {
	switch {
	case op.Outcome == history.OK && history.Writes(op.F):
		return "was acknowledged at " + seconds(op.Returned)
	case op.Outcome == history.OK:
		return "succeeded at " + seconds(op.Returned)
	case op.Refusal() > 0:
		return fmt.Sprintf("was rejected with %d %s at %s", op.Answer.Code, op.Answer.Reason, seconds(op.Returned))
	case op.Outcome == history.Fail:
		return "failed at " + seconds(op.Returned)
	}
	return "had an unknown outcome"
}

// String describes an entry and how it became known.
func (e *entry) String() string {
	op := e.writer
	switch {
	case op == nil && e.deleted:
		return fmt.Sprintf("revision %d (deletion of %s, first seen at %s)", e.Revision, e.Key, seconds(e.seen))
	case op == nil:
		return fmt.Sprintf("revision %d (change of %s, first seen at %s)", e.Revision, e.Key, seconds(e.seen))
	case op.Outcome == history.OK && op.Returned <= e.seen:
		return fmt.Sprintf("revision %d (%s %s, acknowledged%s at %s)", e.Revision, op.F, e.Key, op.atNode(), seconds(op.Returned))
	}
	return fmt.Sprintf("revision %d (%s %s%s, sent at %s, first seen at %s)", e.Revision, op.F, e.Key, op.atNode(), seconds(op.Invoked), seconds(e.seen))
}

func (e *entry) name() string { return fmt.Sprintf("revision %d of %s", e.Revision, e.Key) }

// describeState describes the state after an entry.
func describeState(e *entry) string {
	switch {
	case e == nil:
		return "the object did not exist yet"
	case e.deleted:
		return "the object had been deleted in " + e.String()
	}
	return "the object was at " + e.String()
}

func describeWatch(s *history.Stream) string {
	return "the watch of client " + s.Process + " on " + s.Node
}

// seconds formats a time of the history.
func seconds(t int64) string {
	if t == history.Never {
		return "never"
	}
	return fmt.Sprintf("%.3f s", float64(t)/1e9)
}

// length formats a duration.
func length(d int64) string {
	if d < int64(time.Second) {
		return fmt.Sprintf("%.0f ms", float64(d)/1e6)
	}
	return fmt.Sprintf("%.1f s", float64(d)/1e9)
}
