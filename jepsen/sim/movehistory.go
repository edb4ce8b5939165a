package sim

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/anishathalye/porcupine"
)

// absent is the value of a missing key.
const absent = "absent"

// step is an operation that finds a key with one value and leaves it with another. A read, and a write that failed, leave the same.
// Each write has a value of its own.
type step struct {
	key, from, to string
	begin, end    int64 // on the history's clock; end is math.MaxInt64 while the outcome is unknown
	refused       bool  // the error promised that nothing was done
}

func (s step) String() string {
	if s.from == s.to {
		return "a read of " + s.from
	}
	return fmt.Sprintf("the change from %s to %s", s.from, s.to)
}

// moveHistory holds what the clients of a move have done and seen.
type moveHistory struct {
	mu       sync.Mutex // guards what follows
	clock    int64
	steps    []*step
	seen     map[string]int64  // when a client first saw a value
	replaces map[string]string // for each value, the one that its write compared
}

func newMoveHistory() *moveHistory {
	return &moveHistory{seen: make(map[string]int64), replaces: make(map[string]string)}
}

// change runs do with the lock held, at a new time.
func (h *moveHistory) change(do func(now int64)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	do(h.clock)
}

func (h *moveHistory) now() (at int64) {
	h.change(func(now int64) { at = now })
	return at
}

func (h *moveHistory) write(key, from, to string) *step {
	s := &step{key: key, from: from, to: to, end: math.MaxInt64}
	h.change(func(now int64) { s.begin, h.steps, h.replaces[to] = now, append(h.steps, s), from })
	return s
}

func (h *moveHistory) accepted(s *step) { h.change(func(now int64) { s.end = now }) }
func (h *moveHistory) refused(s *step)  { h.change(func(int64) { s.refused = true }) }

func (h *moveHistory) read(begin int64, key, value string) {
	h.change(func(now int64) {
		h.steps = append(h.steps, &step{key: key, from: value, to: value, begin: begin, end: now})
	})
}

// saw notes that a value was stored, and returns the one that it has replaced.
func (h *moveHistory) saw(value string) (replaced string) {
	h.change(func(now int64) { h.seen[value], replaced = cmp.Or(h.seen[value], now), h.replaces[value] })
	return replaced
}

// judge checks that each key is linearizable. The last operation must have been a read of all keys.
func (h *moveHistory) judge() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	steps, err := h.effective()
	if err != nil {
		return err
	}
	byKey := make(map[string][]porcupine.Operation)
	for _, s := range steps {
		byKey[s.key] = append(byKey[s.key], porcupine.Operation{Input: s, Call: s.begin, Return: s.end})
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if !porcupine.CheckOperations(register, byKey[key]) {
			return fmt.Errorf("the history of %s is not linearizable: no valid order includes %v", key, culprit(byKey[key]))
		}
	}
	return nil
}

var register = porcupine.Model{
	Init: func() any { return absent },
	Step: func(state, input, _ any) (bool, any) { return state == input.(step).from, input.(step).to },
}

// effective settles the unknown outcomes. A value that nobody saw was never replaced, so the last read shows that it was not written. A
// value without another successor was deleted, or can be after all else.
func (h *moveHistory) effective() (steps []step, err error) {
	replaced := make(map[string]bool)
	var deletions []step
	for _, recorded := range h.steps {
		switch s, seen := *recorded, h.seen[recorded.to]; {
		case s.from == s.to:
			steps = append(steps, s)
		case s.refused && s.to != absent && seen > 0:
			return nil, fmt.Errorf("key %s had the value %s, although that write was rejected", s.key, s.to)
		case s.refused:
		case s.to == absent && s.end == math.MaxInt64:
			deletions = append(deletions, s)
		case s.to != absent && seen > 0:
			s.end = min(s.end, seen)
			fallthrough
		case s.end != math.MaxInt64:
			steps, replaced[s.from] = append(steps, s), true
		}
	}
	for _, s := range deletions {
		if !replaced[s.from] {
			steps, replaced[s.from] = append(steps, s), true
		}
	}
	return steps, nil
}

// culprit returns the operation that ended first among those outside the longest order that fits.
func culprit(operations []porcupine.Operation) any {
	_, info := porcupine.CheckOperationsVerbose(register, operations, 0)
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	var left []porcupine.Operation
	for i, operation := range operations {
		if !slices.Contains(longest, i) {
			left = append(left, operation)
		}
	}
	return slices.MinFunc(left, func(a, b porcupine.Operation) int { return cmp.Compare(a.Return, b.Return) }).Input
}
