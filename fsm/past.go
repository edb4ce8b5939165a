package fsm

import (
	"slices"
	"sort"
	"sync"
)

// maxCachedStates is how many past states History.At caches, mainly for paginated lists. A cached state keeps old object versions in memory
// until its revision is compacted.
const maxCachedStates = 8

// stateCache is an LRU cache of the past states that History.At has rebuilt.
type stateCache struct {
	mu     sync.Mutex // guards cached; never held while a state is rebuilt
	cached []*cachedState

	// rebuildMu serializes rebuilds, and guards the state field of each entry. A rebuild can take tens of milliseconds and megabytes, so
	// clients that request hundreds of revisions at once could otherwise exhaust CPU and memory.
	rebuildMu sync.Mutex
}

type cachedState struct {
	revision uint64
	once     sync.Once
	state    *State
}

// get returns the state at a revision within v's history. Concurrent callers for the same revision share one rebuild.
func (p *stateCache) get(v *view, revision uint64) *State {
	entry := p.entry(revision)
	entry.once.Do(func() {
		p.rebuildMu.Lock()
		defer p.rebuildMu.Unlock()
		entry.state = v.rewind(revision, p.nearestAtOrAbove(revision))
	})
	return entry.state
}

// entry finds or creates the entry for revision, and marks it most recently used. A full cache evicts its least recently used entry.
func (p *stateCache) entry(revision uint64) *cachedState {
	p.mu.Lock()
	defer p.mu.Unlock()
	entry := &cachedState{revision: revision}
	for i, cached := range p.cached {
		if cached.revision == revision {
			entry = cached
			p.cached = slices.Delete(p.cached, i, i+1)
			break
		}
	}
	if len(p.cached) == maxCachedStates {
		p.cached = slices.Delete(p.cached, 0, 1)
	}
	p.cached = append(p.cached, entry)
	return entry
}

// nearestAtOrAbove returns the cached state with the lowest revision >= revision, or nil. The caller must hold rebuildMu.
func (p *stateCache) nearestAtOrAbove(revision uint64) (nearest *State) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, cached := range p.cached {
		if cached.state != nil && cached.revision >= revision && (nearest == nil || cached.revision < nearest.revision) {
			nearest = cached.state
		}
	}
	return nearest
}

// evictBefore removes the cached states whose revision is below oldest.
func (p *stateCache) evictBefore(oldest uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cached = slices.DeleteFunc(p.cached, func(cached *cachedState) bool { return cached.revision < oldest })
}

// rewind rebuilds the state at a past revision by undoing later events, newest first. It starts from the nearest state at or above that
// revision: the current state, a state saved in window.checkpoints, or the cached argument (which may be nil).
func (v *view) rewind(revision uint64, cached *State) *State {
	base, w := v.state, &v.window
	if i := sort.Search(len(w.checkpoints), func(i int) bool { return w.checkpoints[i].revision >= revision }); i < len(w.checkpoints) {
		base = w.checkpoints[i]
	}
	if cached != nil && cached.revision < base.revision {
		base = cached
	}
	var edit treeEditor
	edit.start(base.root)
	var id []byte
	for r := base.revision; r > revision; r-- {
		event := w.event(r)
		id = event.Object.Key.appendID(id[:0])
		edit.undo(string(id), event)
	}
	return &State{revision: revision, root: edit.root}
}

func (e *treeEditor) undo(id string, event *Event) {
	switch event.Type {
	case Added:
		e.remove(id)
	case Modified:
		e.find(id)
		e.replace(event.Previous)
	case Deleted:
		e.insert(id, event.Previous)
	}
}
