package etcd

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/seeded"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
	"github.com/leasehold/leasehold/httpapi/internal/keyfilter"
)

// watch is a cursor into the history, with what its client wants to see.
type watch struct {
	id     int64
	spans  []span
	key    fsm.Key // zero unless the spans hold only this key
	cursor uint64  // the client has, or does not want, all events up to this revision

	previous, progressNotify bool
	puts, deletes            bool
}

// newWatch returns a watch that begins at the requested revision, or else after the current one.
func newWatch(id int64, request *pb.WatchCreateRequest, keys Keyspace, current uint64) *watch {
	w := &watch{
		id: id, spans: keys.spans(request.Key, request.RangeEnd), cursor: current,
		previous: request.PrevKv, progressNotify: request.ProgressNotify,
		puts:    !slices.Contains(request.Filters, pb.WatchCreateRequest_NOPUT),
		deletes: !slices.Contains(request.Filters, pb.WatchCreateRequest_NODELETE),
	}
	if len(request.RangeEnd) == 0 {
		_, w.key, _ = keys.parse(request.Key) // zero for a key that cannot exist
	}
	if request.StartRevision > 0 {
		w.cursor = uint64(request.StartRevision) - 1
	}
	return w
}

// reachedCut reports whether the client has had all events of the watch that the main etcd took before the cut, and nothing later.
// Each resource counts alone: the cursor of a watch does not rise with the other's events. A skipped value is a deletion that it has not had.
func (w *watch) reachedCut(m fsm.Move) bool {
	missed := func(s span) bool {
		if s.resource == mainetcd.Candidates {
			return w.cursor < m.LastCandidate
		}
		return w.cursor < m.Last
	}
	return m.Base > 0 && m.Skipped == "" && w.cursor <= m.Cursor && (seeded.MoveWatchGap || !slices.ContainsFunc(w.spans, missed))
}

// next moves the cursor towards revision, and returns the watch's events on the way, one chunk of them at most.
// A watch of keys that cannot exist never expires. Errors: fsm.ErrExpired.
func (w *watch) next(history *fsm.History, revision uint64, filter *keyfilter.Filter, pairs *chunk) ([]*mvccpb.Event, error) {
	if len(w.spans) == 0 {
		w.cursor = revision
		return nil, nil
	}
	changes, _, err := history.After(w.cursor, int(revision-w.cursor))
	var events []*mvccpb.Event
	for i := 0; i < len(changes) && !pairs.full(); i++ {
		skipped, _ := filter.Skip(changes[i:])
		w.cursor += uint64(skipped)
		if i += skipped; i == len(changes) {
			break
		}
		if event := w.event(&changes[i], pairs); event != nil {
			events = append(events, event)
		}
		w.cursor = changes[i].Revision
	}
	return events, err
}

// event returns a change as etcd's event, nil if the watch does not want it.
func (w *watch) event(change *fsm.Event, pairs *chunk) *mvccpb.Event {
	deleted := change.Type == fsm.Deleted
	i := slices.IndexFunc(w.spans, func(s span) bool { return s.contains(change.Object.Key) })
	if i < 0 || deleted && !w.deletes || !deleted && !w.puts {
		return nil
	}
	table, previous := w.spans[i].table, change.Previous
	event := &mvccpb.Event{Kv: pairs.pair(table, change.Object, !deleted)}
	if deleted {
		event.Type, event.Kv.CreateRevision, event.Kv.Version = mvccpb.Event_DELETE, 0, 0
		// kube-apiserver shows the previous value as the deleted object. It gets the last state, as clients of the HTTP API do.
		previous = &fsm.Object{Key: previous.Key, Revision: previous.Revision, Created: previous.Created, Data: change.Object.Data}
	}
	if w.previous && previous != nil {
		event.PrevKv = pairs.pair(table, previous, true)
	}
	return event
}
