package changefeed

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/vary"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/seeded"
)

// Reader reads the changes that concern one client, at the client's pace. It queues nothing: it has a position in the history, and expires
// if the history no longer reaches back to it. Its exported methods belong to one goroutine.
type Reader struct {
	dispatcher *Dispatcher
	interest   Interest
	end        time.Time
	abort      func()
	serving    <-chan struct{} // closed when the node stops serving
	place      int             // in its group's members; guarded by Dispatcher.mu

	cursor uint64 // every change up to this revision has been read, or is of no interest
	given  uint64 // the last change that Next has returned
	idle   bool   // Next has reached the end of the history
	begun  bool   // Next has been called

	wake chan struct{} // holds at most one ring
	next atomic.Uint64 // revision of the first change of interest since the reader last looked; 0 for none
	lost atomic.Bool   // the history has lost changes that the reader has not read

	// holds is the revision after which the changes that are being sent begin, at first that of the initial state; 0 while there are none.
	holds atomic.Uint64

	// rung is the time since when the change in next has been waiting. telling is the same for the changes that the client is being told.
	// writing is the time when the pending write to the client began. All are in nanoseconds of Dispatcher.now, 0 for none.
	rung, telling, writing atomic.Int64
}

const (
	readBatch    = 512 // changes read from the history at a time
	droppedAbove = 64  // changes that a reader with the fault seeded.WatchDrop may be behind
)

// ErrOver means that the reader ended before its client had taken all changes.
var ErrOver = errors.New("the watch is closed")

// Read returns a reader of the changes after a revision, which must be closed. At end, or when the node stops serving, the client gets no
// further write. abort makes a write to the client fail that is under way. It is called from another goroutine.
func (d *Dispatcher) Read(of Interest, after uint64, end time.Time, abort func()) *Reader {
	r := &Reader{dispatcher: d, interest: of, cursor: after, end: end, abort: abort, serving: d.node.Serving(), wake: make(chan struct{}, 1)}
	r.holds.Store(after)
	d.join(r)
	return r
}

// Close ends the reader.
func (r *Reader) Close() { r.dispatcher.leave(r) }

// Next returns the next changes, some of which may be of no interest. It returns none when all have been read, and fsm.ErrExpired when the
// history no longer has them.
func (r *Reader) Next() ([]fsm.Event, error) {
	r.cursor = max(r.cursor, r.given)
	behind := r.begun && !r.idle
	// A ring is taken only here, after the history has been read to its end. In the middle of a backlog, to skip to it would lose changes.
	if r.idle && r.next.Load() != 0 {
		if r.lost.Load() {
			return nil, fsm.ErrExpired
		}
		r.look()
		r.skip(r.next.Swap(0))
		behind = true
	}
	r.begun, r.idle = true, false
	history := r.dispatcher.node.History()
	if seeded.WatchDrop && behind {
		r.dropOldest()
	}
	batch := vary.Constant(r.dispatcher.vary, "readBatch", readBatch, 1)
	events, _, err := history.After(r.cursor, batch)
	if seeded.WatchGapAfterSnapshot && errors.Is(err, fsm.ErrExpired) && r.cursor > fsm.FirstRevision {
		r.cursor = history.Oldest() // in a short run, only a snapshot makes versions expire
		events, _, err = history.After(r.cursor, batch)
	}
	r.holds.Store(0)
	if err != nil {
		return nil, err
	}
	if len(events) == 0 {
		r.idle = true
		return nil, nil
	}
	r.holds.Store(r.cursor)
	r.given = events[len(events)-1].Revision
	return events, nil
}

// skip moves the cursor to just before revision, the first change of interest. No change in between concerns the reader.
func (r *Reader) skip(revision uint64) {
	if revision > r.cursor+1 {
		r.cursor = revision - 1
	}
}

// dropOldest skips changes as a reader with too small a buffer would, for the fault seeded.WatchDrop.
func (r *Reader) dropOldest() {
	if newest := r.dispatcher.node.State().Revision(); newest > r.cursor+droppedAbove {
		r.cursor = newest - droppedAbove
	}
}

// Wait returns a channel that tells when Next may have more. The caller has told the client everything that Next returned.
func (r *Reader) Wait() <-chan struct{} {
	r.telling.Store(0)
	return r.wake
}

// Stopped returns a channel that is closed when the node stops serving. A node that serves again does not open it again.
func (r *Reader) Stopped() <-chan struct{} { return r.serving }

// Cursor returns the revision up to which the changes have been read. While those of the last Next are handled, it is the one before them.
func (r *Reader) Cursor() uint64 { return r.cursor }

// Reached returns the revision up to which no change of interest is unread, for bookmarks. Next must have returned none before.
func (r *Reader) Reached() uint64 {
	position := r.dispatcher.position.Load() // before next: the dispatcher moves its position after the rings
	if r.next.Load() == 0 && position > r.cursor {
		r.cursor = position
	}
	return r.cursor
}

// Writing must be called before a write to the client. It returns ErrOver, and the write must not begin, when the reader has ended.
func (r *Reader) Writing() error {
	began := r.dispatcher.now()
	if r.over(r.dispatcher.at(began)) {
		return ErrOver
	}
	r.writing.Store(began)
	return nil
}

// Written must be called after the write. all means that the client's connection has got everything that Next returned.
func (r *Reader) Written(all bool) {
	r.writing.Store(0)
	if since := r.telling.Load(); all && since != 0 {
		r.dispatcher.delivered(since)
	}
}

func (r *Reader) ring(revision uint64, since int64) int {
	if r.next.Load() != 0 || !r.next.CompareAndSwap(0, revision) {
		return 0 // it has not read the history since an earlier ring
	}
	r.rung.Store(since)
	select {
	case r.wake <- struct{}{}:
	default:
	}
	return 1
}

// over tells whether the reader has come to its end. While it waits for changes, its owner notices the end. While a write waits for a slow
// client, only this check ends the reader; without it a node could not stop.
func (r *Reader) over(now time.Time) bool {
	select {
	case <-r.serving:
		return true
	default:
		return !now.Before(r.end)
	}
}
