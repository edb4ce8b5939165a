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
	"github.com/leasehold/leasehold/cluster/changefeed"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/seeded"
	"github.com/leasehold/leasehold/httpapi/internal/keyfilter"
	"github.com/leasehold/leasehold/httpapi/media"
)

// watch is one open watch, which runs on its request's goroutine. It has no event queue, only a position in the history of changes that all watches share. If
// the client falls so far behind that this position is compacted, the watch terminates with 410 (Expired).
type watch struct {
	server        *server
	watchedKeys   changefeed.Interest // the keys whose changes wake this watch
	reader        *changefeed.Reader  // the watch's position in the history; set by run
	format        responseFormat
	selector      selector
	eventWriter   eventWriter
	out           watchTransport
	throttle      watchThrottle
	startRevision uint64 // the watch sends the changes after this revision

	bookmarks            bool          // the client asked for bookmarks
	sendInitialEventsEnd bool          // send a bookmark after the initial events (sendInitialEvents)
	columnsSent          bool          // the column definitions of a Table have been sent
	timeout              time.Duration // total duration of the watch
	deadline             time.Time     // set by run

	buffer       []byte // encoded events (frames) that have not been written yet
	frames       int    // number of frames in buffer
	eventsSent   prometheus.Counter
	pooledBuffer *[]byte // the memory that backs the field buffer, borrowed from a sync.Pool; nil while the watch is idle
	flushed      bool    // everything written so far, including the HTTP response header, has been flushed
}

// eventWriter converts the store's objects and changes into watch events, and appends them to the watch's buffer.
type eventWriter interface {
	writeState(state *fsm.State) error                                  // an ADDED event for each matching object in state
	writeEvent(event *fsm.Event) error                                  // the events for one change, if it matches the watch
	writeBookmark(revision uint64, annotations map[string]string) error // a BOOKMARK event
}

// watchTransport sends a watch's frames (encoded events) to the client, over plain HTTP or a WebSocket.
type watchTransport interface {
	// write writes complete frames. If oneFramePerWrite returns true, each call must pass exactly one frame.
	write(accepted media.Accepted, frames []byte) error
	oneFramePerWrite() bool
	flush() error
	// abort interrupts a blocked write or flush. It may be called from any goroutine.
	abort()
}

const (
	// A watch without timeoutSeconds lasts a random time of one to two times minWatchTimeout, so that clients do not all reconnect at once.
	minWatchTimeout = 30 * time.Minute

	firstBookmarkDelay = time.Second // time from the initial events to the first periodic bookmark
	bookmarkInterval   = time.Minute
	lastBookmarkMargin = 2 * time.Second // the last bookmark is sent this long before the timeout

	// injectedBookmarkOffset is what a deliberate bug (seeded.BookmarkAhead) adds to a bookmark's revision, to test the chaos harness.
	injectedBookmarkOffset = 16
)

// watchStart is what a watch sends before it starts to stream changes.
type watchStart struct {
	state *fsm.State // its objects are sent as ADDED events; nil for no initial events
	err   error      // if not nil, sent as the only event
}

// watch streams the changes to the objects in one namespace or in all namespaces.
func (s *server) watch(q *request) (*response, error) {
	options, err := s.listOptions(q)
	if err != nil {
		return nil, err
	}
	w := s.newWatch(q, options, options.selector.watchedKeys())
	w.eventWriter = objectEventWriter{w}
	return w.prepare(q, options)
}

func (s *server) newWatch(q *request, options *listOptions, watchedKeys changefeed.Interest) *watch {
	return &watch{
		server: s, watchedKeys: watchedKeys, format: q.format, selector: options.selector,
		throttle:   watchThrottle{request: q},
		bookmarks:  options.AllowWatchBookmarks,
		timeout:    watchTimeout(options.TimeoutSeconds),
		eventsSent: s.metrics.events.WithLabelValues(q.group, q.version, q.key.Resource),
	}
}

// prepare determines the starting revision and returns the streaming response. By default, the watch first sends the existing objects only if the
// resourceVersion is unset or 0. The sendInitialEvents parameter turns this on or off for any resourceVersion.
func (w *watch) prepare(q *request, options *listOptions) (*response, error) {
	s := w.server
	revision, err := options.revision()
	if err != nil {
		return nil, err
	}
	select {
	case <-s.store.Serving(): // the channel is closed when the node stops serving watches
		return nil, fmt.Errorf("%w: %v", cluster.ErrUnavailable, s.store.Ready())
	default:
	}
	if _, err := store.Local(s.store); err != nil {
		return nil, err
	}
	w.startRevision = revision
	if seeded.WatchDupOnResume && revision > fsm.FirstRevision {
		w.startRevision--
	}
	if seeded.WatchFutureOld {
		w.startRevision = min(w.startRevision, s.store.State().Revision())
	}
	sendInitial := revision == 0
	if options.SendInitialEvents != nil {
		sendInitial = *options.SendInitialEvents
		w.sendInitialEventsEnd = sendInitial
	}
	initial := new(watchStart)
	switch {
	case options.ResourceVersion == "":
		if initial.state, err = s.linearizableState(); err != nil {
			return nil, err
		}
	case sendInitial || revision == 0:
		initial.state, err = s.stateNotOlderThan(q.context(), revision)
		if apierrors.HasStatusCause(err, metav1.CauseTypeResourceVersionTooLarge) {
			initial.err = err // sent as an ERROR event, not as an HTTP error
		} else if err != nil {
			return nil, err
		}
	}
	if initial.state != nil {
		w.startRevision = initial.state.Revision()
		if !sendInitial {
			initial.state = nil
		}
	}
	if err := w.format.checkStream(); err != nil {
		return nil, err
	}
	return &response{code: http.StatusOK, longRunning: func(ctx context.Context, out http.ResponseWriter) { w.serve(ctx, q, out, initial) }}, nil
}

// watchTimeout returns how long a watch lasts. seconds is the client's timeoutSeconds. If it is nil or 0, the server chooses a random timeout.
func watchTimeout(seconds *int64) time.Duration {
	if seconds != nil && *seconds != 0 {
		return time.Duration(max(*seconds, 0)) * time.Second
	}
	return minWatchTimeout + rand.N(minWatchTimeout)
}

func (w *watch) serve(ctx context.Context, q *request, out http.ResponseWriter, initial *watchStart) {
	openWatches := w.server.metrics.watches.WithLabelValues("WATCH", q.group, q.version, q.key.Resource, "", q.scope(), "apiserver")
	openWatches.Inc()
	defer openWatches.Dec()
	control := http.NewResponseController(out)
	_ = control.SetWriteDeadline(time.Time{}) // no write timeout: changefeed.Dispatcher aborts watches whose clients stop reading
	if isWebSocket(q.http) {
		serveWebSocket(ctx, q, out, func(ctx context.Context, socket watchTransport) { w.run(ctx, socket, initial) })
		return
	}
	out.Header()["Content-Type"] = []string{w.format.StreamType()}
	out.WriteHeader(http.StatusOK)
	w.run(ctx, httpTransport{out, control}, initial)
}

// run sends the initial events and then the changes, until ctx is done, the watch times out, the client leaves or this node stops serving.
func (w *watch) run(ctx context.Context, out watchTransport, initial *watchStart) {
	w.out, w.deadline = out, time.Now().Add(w.timeout)
	w.reader = w.server.watchDispatcher.Read(w.watchedKeys, w.startRevision, w.deadline, out.abort)
	defer w.reader.Close()
	w.throttle.ctx = ctx
	defer w.throttle.reset()
	w.throttle.request.startSending()

	if initial.err != nil {
		w.sendError(initial.err)
		return
	}
	state := initial.state
	initial.state = nil // drop the reference, so that the watch does not keep this whole state in memory until it ends
	if state != nil && w.writeInitialEvents(state) != nil || w.flush() != nil {
		return
	}
	next := w.nextBookmark(time.Now(), firstBookmarkDelay)
	timer := time.NewTimer(time.Until(next))
	defer timer.Stop()
	for {
		if err := w.catchUp(); err != nil {
			return
		}
		w.throttle.reset()
		select {
		case <-w.reader.Wait():
		case now := <-timer.C:
			if !now.Before(w.deadline) {
				return
			}
			if w.sendPeriodicBookmark() != nil {
				return
			}
			timer.Reset(time.Until(w.nextBookmark(now, bookmarkInterval)))
		case <-ctx.Done():
			return
		case <-w.reader.Stopped():
			return
		}
	}
}

// writeInitialEvents writes the existing objects, followed by the initial-events-end bookmark if the client asked for it.
func (w *watch) writeInitialEvents(state *fsm.State) error {
	if err := w.eventWriter.writeState(state); err != nil || !w.bookmarks || !w.sendInitialEventsEnd {
		return err
	}
	return w.eventWriter.writeBookmark(state.Revision(), initialEventsEnd)
}

// nextBookmark returns when the timer should next fire, for a bookmark or for the timeout. The last bookmark is due shortly before the timeout.
func (w *watch) nextBookmark(now time.Time, interval time.Duration) time.Time {
	last := w.deadline.Add(-lastBookmarkMargin)
	switch next := now.Add(interval); {
	case !w.bookmarks, !now.Before(last):
		return w.deadline
	case next.Before(last):
		return next
	}
	return last
}

// catchUp sends all events in the history that the watch has not sent yet.
func (w *watch) catchUp() error {
	var filter keyfilter.Filter
	if w.watchedKeys != changefeed.Namespaces { // a watch of namespaces cannot filter by key: creating or deleting any object can add or remove a namespace
		filter = keyfilter.New(w.server.store, fsm.Key{Resource: w.watchedKeys.Resource, Namespace: w.watchedKeys.Namespace, Name: w.selector.name})
	}
	for {
		events, err := w.reader.Next()
		if errors.Is(err, fsm.ErrExpired) {
			w.sendError(w.tooOldError())
		}
		if err != nil {
			return err
		}
		if len(events) == 0 {
			return w.flush()
		}
		for i := 0; i < len(events); i++ {
			if err := w.throttle.beforeItem(); err != nil {
				return err
			}
			skipped, examined := filter.Skip(events[i:])
			w.throttle.processedItems += examined
			if i += skipped; i == len(events) {
				break
			}
			if err := w.eventWriter.writeEvent(&events[i]); err != nil {
				return err
			}
		}
	}
}

// sendPeriodicBookmark sends a bookmark if the client asked for bookmarks. Its revision is the one up to which the client has received all events. A watch that
// starts at a future revision gets no bookmark until this node has reached that revision.
func (w *watch) sendPeriodicBookmark() error {
	if !w.bookmarks {
		return nil
	}
	revision := w.reader.Reached()
	if revision > w.server.store.State().Revision() {
		return nil
	}
	if seeded.BookmarkAhead {
		revision = w.server.store.State().Revision() + injectedBookmarkOffset
	}
	if err := w.eventWriter.writeBookmark(revision, nil); err != nil {
		return err
	}
	return w.flush()
}

// tooOldError returns the error for a position that has been compacted: the client asked for an old resourceVersion, or read too slowly.
func (w *watch) tooOldError() error {
	return apierrors.NewResourceExpired(fmt.Sprintf("too old resource version: %d (%d)", w.reader.Cursor(), w.server.store.History().Oldest()))
}

// sendError sends err as a final ERROR event. The watch terminates anyway, so a failure to send is ignored.
func (w *watch) sendError(err error) {
	status := statusOf(err)
	status.APIVersion, status.Kind = "v1", "Status"
	statusFormat := media.Accepted{Encoding: w.format.Encoding}
	object, err := statusFormat.Encode(status)
	if err == nil && w.commitFrame(statusFormat.AppendFrame(w.frameBuffer(), media.EventError, object)) == nil {
		_ = w.flush()
	}
}

// initialEventsEnd is the annotation on the bookmark that follows the initial events.
var initialEventsEnd = map[string]string{metav1.InitialEventsAnnotationKey: "true"}
