package fsm

import (
	"errors"
	"fmt"
)

var (
	// ErrExpired means that a revision was compacted out of the history.
	ErrExpired = errors.New("revision is older than the retained history")
	// ErrFuture means that this node has not reached a revision yet.
	ErrFuture = errors.New("revision has not been reached")
)

// EventType says what a change did to an object.
type EventType uint8

const (
	Added    EventType = 1
	Modified EventType = 2
	Deleted  EventType = 3
)

// Event is one change to one object. Each event has its own revision.
type Event struct {
	Type     EventType
	size     uint32 // bytes that this event adds to History.Bytes
	Revision uint64
	Object   *Object // the new version; for a deletion, the object's final state with Revision set to that of the deletion
	Previous *Object // the previous version; nil for Added
}

// History gives access to the recent changes that have not been compacted. It is safe for concurrent use.
type History struct {
	machine        *Machine
	pastStateCache stateCache
}

// Oldest returns the lowest revision for which After and At do not return ErrExpired.
func (h *History) Oldest() uint64 { return h.machine.view.Load().window.oldest }

// Bytes returns the size of the history, which determines when it is compacted. The size excludes data cached by Object.Rendering.
func (h *History) Bytes() int { return int(h.machine.view.Load().window.bytes) }

// Limit returns the history's size limit. When Bytes exceeds it, the machine discards the oldest changes.
func (h *History) Limit() uint64 { return h.machine.view.Load().historyLimit }

// After returns up to limit changes that follow revision, in order, and a channel that is closed when more are available. If it returns
// only some of the available changes, the channel is closed already. For a future revision it returns no events, and the channel may be
// closed before that revision is reached. It returns ErrExpired if revision is below Oldest, because of a compaction or a Restore.
//
// The returned events are shared with the machine and must not be modified.
func (h *History) After(revision uint64, limit int) (events []Event, more <-chan struct{}, err error) {
	v := h.machine.view.Load()
	w := &v.window
	if revision < w.oldest {
		return nil, nil, fmt.Errorf("read events after revision %d (oldest available is %d): %w", revision, w.oldest, ErrExpired)
	}
	if revision >= w.newest {
		return nil, v.changed, nil
	}
	events = w.eventsFrom(revision + 1)
	if limit < len(events) {
		events = events[:max(limit, 0):max(limit, 0)]
	}
	if revision+uint64(len(events)) < w.newest {
		return events, h.machine.closedChan, nil
	}
	return events, v.changed, nil
}

// At returns the state as of revision. It returns ErrExpired if revision is below Oldest, and ErrFuture if it is above the current revision.
func (h *History) At(revision uint64) (*State, error) {
	v := h.machine.view.Load()
	switch {
	case revision < v.window.oldest:
		return nil, fmt.Errorf("read state at revision %d (oldest available is %d): %w", revision, v.window.oldest, ErrExpired)
	case revision > v.state.revision:
		return nil, fmt.Errorf("read state at revision %d (current revision is %d): %w", revision, v.state.revision, ErrFuture)
	case revision == v.state.revision:
		return v.state, nil
	}
	return h.pastStateCache.get(v, revision), nil
}
