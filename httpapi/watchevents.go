package httpapi

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/media"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

// objectEventWriter is the eventWriter for all kinds except namespaces.
type objectEventWriter struct{ *watch }

func (w objectEventWriter) writeState(state *fsm.State) error {
	writeIfMatches := func(object *fsm.Object) error {
		if err := w.throttle.beforeItem(); err != nil {
			return err
		}
		if !w.selector.matchesKey(object.Key) || !w.selector.matchesObject(object) {
			return nil
		}
		return w.writeObject(media.EventAdded, object)
	}
	if w.selector.name != "" && w.selector.namespace != "" {
		key := w.selector.kind.Key(w.selector.namespace, w.selector.name)
		if object := state.Get(key); object != nil {
			if err := writeIfMatches(object); err != nil {
				return err
			}
		}
	} else {
		for object := range w.selector.candidates(state, "") {
			if err := writeIfMatches(object); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeEvent writes the event for one change, if it matches the watch. An update that makes an object match the selector becomes ADDED. An
// update that makes it stop matching becomes DELETED, with the last matching content and the revision of the update.
func (w objectEventWriter) writeEvent(event *fsm.Event) error {
	if !w.selector.matchesKey(event.Object.Key) {
		return nil
	}
	matches := event.Type != fsm.Deleted && w.selector.matchesObject(event.Object)
	matchedBefore := event.Previous != nil && w.selector.matchesObject(event.Previous)
	switch {
	case matches && matchedBefore:
		return w.writeObject(media.EventModified, event.Object)
	case matches:
		return w.writeObject(media.EventAdded, event.Object)
	case matchedBefore && event.Type == fsm.Deleted:
		return w.writeObject(media.EventDeleted, event.Object)
	case matchedBefore:
		lastMatching := &fsm.Object{Key: event.Object.Key, UID: event.Previous.UID, Revision: event.Revision, Data: event.Previous.Data}
		return w.writeObject(media.EventDeleted, lastMatching)
	}
	return nil
}

// writeObject buffers an event for a stored object. It fails if the client has asked for a format that exists only for lists, such as
// PartialObjectMetadataList. That ends the watch.
func (w objectEventWriter) writeObject(event string, stored *fsm.Object) error {
	if err := w.format.Check(false); err != nil {
		return err
	}
	if len(stored.Data) > maxBufferedBytes {
		defer w.throttle.memory.Release()
		if err := w.throttle.reserveForFrame(stored); err != nil {
			return err
		}
	}
	if w.format.Encoding == media.Protobuf {
		buffer, err := w.format.AppendStoredFrame(w.frameBuffer(), event, w.selector.kind.Stored(stored))
		if err != nil {
			return err
		}
		return w.commitFrame(buffer)
	}
	rendered, err := w.server.jsonCache.get(w.selector.kind, stored)
	if err != nil {
		return err
	}
	if w.format.Shape == media.Table {
		row, err := w.server.tableRow(w.selector.kind, stored)
		if err != nil {
			return err
		}
		return w.writeTableRow(event, stored.Revision, row)
	}
	return w.writeRendered(event, rendered)
}

// writeRendered buffers an event from an object's JSON, converted to CBOR or to metadata only if the client asked for that.
func (w objectEventWriter) writeRendered(event string, rendered media.Rendered) error {
	text := rendered.JSON()
	if w.format.Shape == media.Partial {
		text = w.format.AppendPartial(nil, rendered)
	}
	if w.format.Encoding == media.CBOR {
		var err error
		if text, err = w.format.Convert(text); err != nil {
			return err
		}
	}
	return w.commitFrame(w.format.AppendFrame(w.frameBuffer(), event, text))
}

// writeTableRow buffers an event as a Table with one row.
func (w objectEventWriter) writeTableRow(event string, revision uint64, row media.Row) error {
	meta := metav1.ListMeta{ResourceVersion: formatRevision(revision)}
	table, err := w.format.AppendTable(nil, &meta, []media.Row{row}, w.format.include, !w.columnsSent, wallclock.Now())
	if err != nil {
		return err
	}
	w.columnsSent = true
	return w.commitFrame(w.format.AppendFrame(w.frameBuffer(), event, table))
}

// writeBookmark buffers a BOOKMARK event, whose object has only a resourceVersion and annotations.
func (w objectEventWriter) writeBookmark(revision uint64, annotations map[string]string) error {
	if err := w.format.Check(false); err != nil {
		return err
	}
	kind := w.selector.kind
	bookmark := kind.New()
	bookmark.SetResourceVersion(formatRevision(revision))
	bookmark.SetAnnotations(annotations)
	if w.format.Encoding == media.Protobuf {
		object, err := renderUnstored(kind, w.format, bookmark)
		if err != nil {
			return err
		}
		return w.commitFrame(w.format.AppendFrame(w.frameBuffer(), media.EventBookmark, object))
	}
	rendered, err := kind.EncodeJSON(bookmark)
	if err != nil {
		return err
	}
	if w.format.Shape == media.Table {
		return w.writeTableRow(media.EventBookmark, revision, kind.Row(bookmark, rendered))
	}
	return w.writeRendered(media.EventBookmark, rendered)
}
