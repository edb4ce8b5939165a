package httpapi

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/cluster/follow"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/media"
)

// watch is one open watch, on its request's own goroutine. It queues no events: its reader has a position in the history. If a client is
// too slow for the history, its watch ends with the error that the version has expired.
type watch struct {
	server   *server
	interest follow.Interest
	reader   *follow.Reader // while it runs
	form     form
	selector selector
	scene    scene
	out      output
	pace     pace
	after    uint64 // the watch shows the changes after this revision

	bookmarks bool          // the client asked for bookmarks
	closing   bool          // a bookmark closes the initial events
	columns   bool          // the columns of a Table have been sent
	timeout   time.Duration // how long it lasts
	end       time.Time     // while it runs

	buffer  []byte // frames not written yet
	frames  int    // number of frames in buffer
	told    prometheus.Counter
	lent    *[]byte // the pool's slice that buffer began with
	flushed bool    // everything written has been flushed, the header included
}

// scene decides which events a watch shows. Its methods append them to the watch's buffer.
type scene interface {
	showState(state *fsm.State) error                              // all objects of state, as added
	showEvent(event *fsm.Event) error                              // one change, if it concerns the client
	showMark(revision uint64, annotations map[string]string) error // a bookmark
}

// output sends a watch's frames to the client.
type output interface {
	// write takes whole frames, but only one at a time if single returns true.
	write(accepted media.Accepted, frames []byte) error
	single() bool
	// flush sends what was written.
	flush() error
	// abort makes a write or flush that is under way fail. It may be called from any goroutine.
	abort()
}
