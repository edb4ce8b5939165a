package httpapi

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/follow"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/seeded"
	"github.com/leasehold/leasehold/httpapi/internal/keyfilter"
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

const (
	// A watch without a timeout lasts between once and twice this long, so that clients do not all reconnect at one time.
	minWatch = 30 * time.Minute

	firstBookmark = time.Second // after the start
	bookmarkEvery = time.Minute
	lastBookmark  = 2 * time.Second // before the timeout

	aheadBy = 16 // changes that a bookmark with the fault seeded.BookmarkAhead is ahead
)

// start is the first part of a watch, before it follows the history.
type start struct {
	state  *fsm.State // its objects are shown as added; nil for none
	failed error      // sent instead of anything else
}

// watch follows the changes of a namespace's objects or of all objects.
func (s *server) watch(q *request) (*response, error) {
	options, err := s.listOptions(q)
	if err != nil {
		return nil, err
	}
	w := s.newWatch(q, options, options.selector.interest())
	w.scene = objects{w}
	return w.begin(q, options)
}

func (s *server) newWatch(q *request, options *listOptions, of follow.Interest) *watch {
	return &watch{
		server: s, interest: of, form: q.form, selector: options.selector,
		pace:      pace{request: q},
		bookmarks: options.AllowWatchBookmarks,
		timeout:   watchTimeout(options.TimeoutSeconds),
		told:      s.metrics.events.WithLabelValues(q.group, q.version, q.key.Resource),
	}
}

// begin decides where a watch begins. Without a version, or with 0, it begins with the present objects. sendInitialEvents overrides this
// for any version.
func (w *watch) begin(q *request, options *listOptions) (*response, error) {
	s := w.server
	revision, err := options.version()
	if err != nil {
		return nil, err
	}
	select {
	case <-s.store.Serving():
		return nil, fmt.Errorf("%w: %v", cluster.ErrUnavailable, s.store.Ready())
	default:
	}
	if _, err := store.Local(s.store); err != nil {
		return nil, err
	}
	w.after = revision
	if seeded.WatchDupOnResume && revision > fsm.FirstRevision {
		w.after--
	}
	if seeded.WatchFutureOld {
		w.after = min(w.after, s.store.State().Revision())
	}
	initial := revision == 0
	if options.SendInitialEvents != nil {
		initial = *options.SendInitialEvents
		w.closing = initial
	}
	first := new(start)
	switch {
	case options.ResourceVersion == "":
		if first.state, err = s.newest(); err != nil {
			return nil, err
		}
	case initial || revision == 0:
		first.state, err = s.notOlder(q.context(), revision)
		if apierrors.HasStatusCause(err, metav1.CauseTypeResourceVersionTooLarge) {
			first.failed = err // sent as an event
		} else if err != nil {
			return nil, err
		}
	}
	if first.state != nil {
		w.after = first.state.Revision()
		if !initial {
			first.state = nil
		}
	}
	if err := w.form.checkStream(); err != nil {
		return nil, err
	}
	return &response{code: http.StatusOK, long: func(ctx context.Context, out http.ResponseWriter) { w.serve(ctx, q, out, first) }}, nil
}

// watchTimeout returns how long a watch lasts. seconds is the client's timeout, nil or 0 for none.
func watchTimeout(seconds *int64) time.Duration {
	if seconds != nil && *seconds != 0 {
		return time.Duration(max(*seconds, 0)) * time.Second
	}
	return minWatch + rand.N(minWatch)
}

// serve writes the answer until the watch ends.
func (w *watch) serve(ctx context.Context, q *request, out http.ResponseWriter, first *start) {
	open := w.server.metrics.watches.WithLabelValues("WATCH", q.group, q.version, q.key.Resource, "", q.scope(), "apiserver")
	open.Inc()
	defer open.Dec()
	control := http.NewResponseController(out)
	_ = control.SetWriteDeadline(time.Time{}) // the Follower finds clients that take nothing
	if isWebSocket(q.http) {
		serveSocket(ctx, q, out, func(ctx context.Context, socket output) { w.run(ctx, socket, first) })
		return
	}
	out.Header()["Content-Type"] = []string{w.form.StreamType()}
	out.WriteHeader(http.StatusOK)
	w.run(ctx, stream{out, control}, first)
}

// run shows the present objects and then the changes, until the context ends, the timeout has passed, the client is gone or this node
// stops serving.
func (w *watch) run(ctx context.Context, out output, first *start) {
	w.out, w.end = out, time.Now().Add(w.timeout)
	w.reader = w.server.follower.Read(w.interest, w.after, w.end, out.abort)
	defer w.reader.Close()
	w.pace.ctx = ctx
	defer w.pace.rest()
	w.pace.request.sending()

	if first.failed != nil {
		w.fail(first.failed)
		return
	}
	state := first.state
	first.state = nil // or the watch would keep every object of that state in memory for as long as it lasts
	if state != nil && w.showStart(state) != nil || w.flush() != nil {
		return
	}
	next := w.nextBookmark(time.Now(), firstBookmark)
	timer := time.NewTimer(time.Until(next))
	defer timer.Stop()
	for {
		if err := w.catchUp(); err != nil {
			return
		}
		w.pace.rest()
		select {
		case <-w.reader.Wait():
		case now := <-timer.C:
			if !now.Before(w.end) {
				return
			}
			if w.showBookmark() != nil {
				return
			}
			timer.Reset(time.Until(w.nextBookmark(now, bookmarkEvery)))
		case <-ctx.Done():
			return
		case <-w.reader.Stopped():
			return
		}
	}
}

// showStart shows the present objects, and the bookmark that closes them if the client asked for it.
func (w *watch) showStart(state *fsm.State) error {
	if err := w.scene.showState(state); err != nil || !w.bookmarks || !w.closing {
		return err
	}
	return w.scene.showMark(state.Revision(), initialEventsEnd)
}

// nextBookmark returns when to wake up next: for a bookmark or for the end. The last bookmark is due shortly before the end.
func (w *watch) nextBookmark(now time.Time, after time.Duration) time.Time {
	last := w.end.Add(-lastBookmark)
	switch next := now.Add(after); {
	case !w.bookmarks, !now.Before(last):
		return w.end
	case next.Before(last):
		return next
	}
	return last
}

// catchUp shows all events that the history holds by now.
func (w *watch) catchUp() error {
	var filter keyfilter.Filter
	if w.interest != follow.Namespaces { // a namespace also changes with the objects in it
		filter = keyfilter.New(w.server.store, fsm.Key{Resource: w.interest.Resource, Namespace: w.interest.Namespace, Name: w.selector.name})
	}
	for {
		events, err := w.reader.Next()
		if errors.Is(err, fsm.ErrExpired) {
			w.fail(w.tooOld())
		}
		if err != nil {
			return err
		}
		if len(events) == 0 {
			return w.flush()
		}
		for i := 0; i < len(events); i++ {
			if err := w.pace.step(); err != nil {
				return err
			}
			skipped, read := filter.Skip(events[i:])
			w.pace.steps += read
			if i += skipped; i == len(events) {
				break
			}
			if err := w.scene.showEvent(&events[i]); err != nil {
				return err
			}
		}
	}
}

// showBookmark tells the client up to which revision it has seen everything. A watch from a future version gets no bookmark until the state
// has reached that version.
func (w *watch) showBookmark() error {
	if !w.bookmarks {
		return nil
	}
	mark := w.reader.Reached()
	if mark > w.server.store.State().Revision() {
		return nil
	}
	if seeded.BookmarkAhead {
		mark = w.server.store.State().Revision() + aheadBy
	}
	if err := w.scene.showMark(mark, nil); err != nil {
		return err
	}
	return w.flush()
}

// tooOld is the error for a position that is older than the history: the client asked for an old version, or was too slow.
func (w *watch) tooOld() error {
	return apierrors.NewResourceExpired(fmt.Sprintf("too old resource version: %d (%d)", w.reader.Cursor(), w.server.store.History().Oldest()))
}

// fail sends an error as the last event. The watch ends in any case, so errors in sending it are ignored.
func (w *watch) fail(err error) {
	status := statusOf(err)
	status.APIVersion, status.Kind = "v1", "Status"
	plain := media.Accepted{Encoding: w.form.Encoding}
	object, err := plain.Encode(status)
	if err == nil && w.emit(plain.AppendFrame(w.room(), media.EventError, object)) == nil {
		_ = w.flush()
	}
}

// initialEventsEnd marks the bookmark that closes the initial events.
var initialEventsEnd = map[string]string{metav1.InitialEventsAnnotationKey: "true"}
