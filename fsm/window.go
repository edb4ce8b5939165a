package fsm

import (
	"bytes"
	"slices"
	"sort"
)

const (
	// A chunk is full once it contains this many events or bytes. Compacted events stay in memory until their whole chunk is released.
	chunkEvents = 256
	chunkBytes  = 1 << 20

	// checkpointEvents is the number of events between two checkpoints (saved past states). History.At undoes at most about this many events.
	checkpointEvents = 1 << 16

	// eventOverhead is the memory of one event without the object's data: the Event, the Object, and the strings of its key and UID.
	eventOverhead = 256
)

// window stores the history as a list of chunks, with one event for each revision from oldest+1 to newest.
//
// Each reader gets a copy of the window struct, and needs no lock. This is safe because the writer never changes what a copy can see: it only appends
// events, and clones the chunks slice before it removes a chunk.
type window struct {
	oldest, newest uint64
	bytes          uint64 // sum of the events' sizes
	chunks         []*chunk
	checkpoints    []*State // past states within the window, sorted by revision; History.At rebuilds an older state by undoing events from one
}

// chunk contains consecutive events. Only the apply goroutine accesses used and bytes; readers derive the number of events from their window.
type chunk struct {
	first  uint64 // revision of events[0]
	used   int
	bytes  int
	events [chunkEvents]Event
}

// append adds the event of revision newest+1.
func (w *window) append(event Event) {
	event.size = event.retainedBytes()
	w.newest++
	w.bytes += uint64(event.size)
	var last *chunk
	if len(w.chunks) > 0 {
		last = w.chunks[len(w.chunks)-1]
	}
	if last == nil || last.used == chunkEvents || last.bytes >= chunkBytes {
		last = &chunk{first: event.Revision}
		w.chunks = append(w.chunks, last)
	}
	last.events[last.used] = event
	last.used++
	last.bytes += int(event.size)
}

// retainedBytes returns the memory that the history retains for this event: the event itself, the previous version of the object, and a
// deletion's final state if that differs from the previous version. The result depends only on the event, so all replicas agree on it.
func (e *Event) retainedBytes() uint32 {
	size := eventOverhead
	if e.Previous != nil {
		size += len(e.Previous.Data)
	}
	if e.Type == Deleted && !bytes.Equal(e.Object.Data, e.Previous.Data) {
		size += len(e.Object.Data)
	}
	return uint32(size)
}

// eventsFrom returns the events from revision to the end of its chunk. revision must be in the window.
func (w *window) eventsFrom(revision uint64) []Event {
	i := len(w.chunks) - 1
	if revision < w.chunks[i].first {
		i = sort.Search(i, func(i int) bool { return w.chunks[i].first > revision }) - 1
	}
	end := w.newest + 1
	if i+1 < len(w.chunks) {
		end = w.chunks[i+1].first
	}
	first := w.chunks[i].first
	return w.chunks[i].events[revision-first : end-first : end-first]
}

func (w *window) event(revision uint64) *Event { return &w.eventsFrom(revision)[0] }

// compactToRevision discards the events up to and including revision.
func (w *window) compactToRevision(revision uint64) {
	revision = min(revision, w.newest)
	for w.oldest < revision {
		events := w.eventsFrom(w.oldest + 1)
		events = events[:min(uint64(len(events)), revision-w.oldest)]
		for i := range events {
			w.bytes -= uint64(events[i].size)
		}
		w.oldest += uint64(len(events))
	}
	w.releaseCompacted()
}

// compactToSize discards the oldest events until the rest take at most limit bytes. Which events remain depends only on the sizes of the newest
// events. So all replicas compact alike, even one that restored a snapshot with a shorter history.
func (w *window) compactToSize(limit uint64) {
	for w.bytes > limit {
		events := w.eventsFrom(w.oldest + 1)
		for i := range events {
			w.bytes -= uint64(events[i].size)
			w.oldest++
			if w.bytes <= limit {
				break
			}
		}
	}
	w.releaseCompacted()
}

// releaseCompacted removes the chunks and checkpoints that precede the window. It clones the slices, because reslicing would keep them in memory.
func (w *window) releaseCompacted() {
	compacted := 0
	for compacted < len(w.chunks) && w.chunks[compacted].first+uint64(w.chunks[compacted].used) <= w.oldest+1 {
		compacted++
	}
	if compacted > 0 {
		w.chunks = slices.Clone(w.chunks[compacted:])
	}
	compacted = 0
	for compacted < len(w.checkpoints) && w.checkpoints[compacted].revision < w.oldest {
		compacted++
	}
	if compacted > 0 {
		w.checkpoints = slices.Clone(w.checkpoints[compacted:])
	}
}

// maybeCheckpoint adds state, which must be at revision w.newest, as a checkpoint if the last checkpoint is at least checkpointEvents events old.
func (w *window) maybeCheckpoint(state *State) {
	last := w.oldest
	if n := len(w.checkpoints); n > 0 {
		last = w.checkpoints[n-1].revision
	}
	if w.newest-last >= checkpointEvents {
		w.checkpoints = append(w.checkpoints, state)
	}
}
