package httpapi

import (
	"errors"

	"github.com/leasehold/leasehold/cluster/changefeed"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
	"github.com/leasehold/leasehold/httpapi/media"
)

// watchNamespaces streams the changes to namespaces. An implicit namespace (one without a stored Namespace object) is ADDED when its first object is created,
// and DELETED when its last object is deleted.
func (s *server) watchNamespaces(q *request) (*response, error) {
	options, err := s.namespaceOptions(q)
	if err != nil {
		return nil, err
	}
	w := s.newWatch(q, options, changefeed.Namespaces)
	w.eventWriter = &namespaceEventWriter{objectEventWriter: objectEventWriter{w}}
	return w.prepare(q, options)
}

type namespaceEventWriter struct {
	objectEventWriter
	namespaces map[string]namespaceState // by name, as of the last event read; nil until loadNamespaces is called
}

// namespaceState is what a watch tracks about one namespace.
type namespaceState struct {
	stored      *fsm.Object // the stored Namespace object; nil for an implicit namespace
	objectCount int         // number of objects in the namespace
}

// objectAt returns the stored Namespace object, or synthesizes an implicit one at revision. It returns nil if the namespace does not exist.
func (n namespaceState) objectAt(name string, revision uint64) *fsm.Object {
	switch {
	case n.stored != nil:
		return n.stored
	case n.objectCount > 0 || namespace.IsFounding(name):
		return decide.Implied(name, revision)
	}
	return nil
}

func (w *namespaceEventWriter) writeState(state *fsm.State) error {
	if err := w.throttle.beforeItem(); err != nil {
		return err
	}
	w.loadNamespaces(state)
	for name := range w.server.namespaceNames(state, "") {
		if err := w.throttle.beforeItem(); err != nil {
			return err
		}
		object := namespaceObject(state, name)
		if !w.selector.matchesNamespace(object) {
			continue
		}
		if err := w.writeObject(media.EventAdded, object); err != nil {
			return err
		}
	}
	return nil
}

func (w *namespaceEventWriter) loadNamespaces(state *fsm.State) {
	w.namespaces = make(map[string]namespaceState)
	for name := range w.server.namespaceNames(state, "") {
		entry := namespaceState{stored: state.Get(namespace.Key(name))}
		for _, resource := range w.server.resources {
			entry.objectCount += state.Count(resource, name, "")
		}
		w.namespaces[name] = entry
	}
}

func (w *namespaceEventWriter) writeEvent(event *fsm.Event) error {
	isNamespacedObject := event.Object.Key.Resource != namespace.Resource
	if isNamespacedObject && event.Type == fsm.Modified {
		return nil
	}
	if w.namespaces == nil {
		before, err := w.server.store.History().At(event.Revision - 1)
		if errors.Is(err, fsm.ErrExpired) {
			w.sendError(w.tooOldError())
		}
		if err != nil {
			return err
		}
		w.loadNamespaces(before)
	}
	name := event.Object.Key.Namespace
	before := w.namespaces[name]
	after := before.afterEvent(event, isNamespacedObject)
	if after == (namespaceState{}) {
		delete(w.namespaces, name)
	} else {
		w.namespaces[name] = after
	}
	if isNamespacedObject && (before.stored != nil || before.objectCount > 0 && after.objectCount > 0 || namespace.IsFounding(name)) {
		return nil
	}
	return w.writeChange(before.objectAt(name, event.Revision), after.objectAt(name, event.Revision), event.Revision)
}

func (n namespaceState) afterEvent(event *fsm.Event, isNamespacedObject bool) namespaceState {
	switch {
	case isNamespacedObject && event.Type == fsm.Added:
		n.objectCount++
	case isNamespacedObject:
		n.objectCount--
	case event.Type == fsm.Deleted:
		n.stored = nil
	default:
		n.stored = event.Object
	}
	return n
}

// writeChange writes the events for a namespace that changed from previous to next, subject to the selector. nil means that the namespace does not exist.
func (w *namespaceEventWriter) writeChange(previous, next *fsm.Object, revision uint64) error {
	matchedBefore, matches := previous != nil && w.selector.matchesNamespace(previous), next != nil && w.selector.matchesNamespace(next)
	switch {
	case matchedBefore && matches && decide.IsImplied(next):
		// The Namespace object was deleted, but the namespace still exists implicitly, because an object was just created in it. Send DELETED, for
		// clients that wait for the deletion, and then ADDED.
		//
		// Give DELETED the previous revision. A client that disconnects between the two events then gets both again, and does not miss ADDED.
		if err := w.writeObject(media.EventDeleted, withRevision(previous, revision-1)); err != nil {
			return err
		}
		return w.writeObject(media.EventAdded, next)
	case matchedBefore && matches:
		return w.writeObject(media.EventModified, next)
	case matches:
		return w.writeObject(media.EventAdded, next)
	case matchedBefore:
		return w.writeObject(media.EventDeleted, withRevision(previous, revision))
	}
	return nil
}

// withRevision returns a copy of o with the given revision, for a DELETED event.
func withRevision(o *fsm.Object, revision uint64) *fsm.Object {
	return &fsm.Object{Key: o.Key, UID: o.UID, Revision: revision, Data: o.Data}
}
