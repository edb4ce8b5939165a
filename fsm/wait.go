package fsm

import (
	"context"
	"slices"
	"sync"
)

// waiters tracks the callers that wait for a counter (the applied index or the revision) to reach a target. Callers with the same target
// share a channel, so one close wakes them all. No caller is woken before its target is reached.
type waiters struct {
	mu     sync.Mutex     // guards groups
	groups []*waiterGroup // sorted by ascending target
}

type waiterGroup struct {
	target  uint64
	reached chan struct{} // closed when target has been reached
	size    int           // number of waiting callers
}

// wait blocks until current() >= target or ctx is done. wake must be called whenever the counter changes.
func (w *waiters) wait(ctx context.Context, target uint64, current func() uint64) error {
	if current() >= target {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	group := w.addWaiter(target, current)
	if group == nil {
		return nil
	}
	select {
	case <-group.reached:
		return nil
	case <-ctx.Done():
		w.removeWaiter(group)
		return ctx.Err()
	}
}

// addWaiter adds the caller to the group for target, or returns nil if target has been reached. It rechecks the counter under the lock so that
// no wakeup is lost: either wake finds the group, or the counter changed before the check.
func (w *waiters) addWaiter(target uint64, current func() uint64) *waiterGroup {
	w.mu.Lock()
	defer w.mu.Unlock()
	if current() >= target {
		return nil
	}
	i := w.position(target)
	if i == len(w.groups) || w.groups[i].target != target {
		w.groups = slices.Insert(w.groups, i, &waiterGroup{target: target, reached: make(chan struct{})})
	}
	w.groups[i].size++
	return w.groups[i]
}

func (w *waiters) removeWaiter(group *waiterGroup) {
	w.mu.Lock()
	defer w.mu.Unlock()
	group.size--
	if group.size > 0 {
		return
	}
	if i := w.position(group.target); i < len(w.groups) && w.groups[i] == group {
		w.groups = slices.Delete(w.groups, i, i+1)
	}
}

// wake wakes the callers whose target is at most value.
func (w *waiters) wake(value uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for n < len(w.groups) && w.groups[n].target <= value {
		close(w.groups[n].reached)
		n++
	}
	w.groups = slices.Delete(w.groups, 0, n)
}

func (w *waiters) position(target uint64) int {
	i, _ := slices.BinarySearchFunc(w.groups, target, func(g *waiterGroup, target uint64) int {
		switch {
		case g.target < target:
			return -1
		case g.target > target:
			return 1
		}
		return 0
	})
	return i
}
