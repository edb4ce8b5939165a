package httpapi

import (
	"errors"

	"github.com/leasehold/leasehold/cluster/follow"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/media"
	"github.com/leasehold/leasehold/httpapi/namespace"
)

// watchNamespaces follows the changes of namespaces. An implied namespace is added with its first object and deleted with its last.
func (s *server) watchNamespaces(q *request) (*response, error) {
	options, err := s.namespaceOptions(q)
	if err != nil {
		return nil, err
	}
	w := s.newWatch(q, options, follow.Namespaces)
	w.scene = &places{objects: objects{w}}
	return w.begin(q, options)
}

// places is the scene of a watch of namespaces.
type places struct {
	objects
	known map[string]habitat // after the last event that was read; nil before the first one
}

// habitat is the state of one namespace.
type habitat struct {
	made    *fsm.Object // the stored object; nil if there is none
	objects int         // number of objects in the namespace
}

// at returns the namespace as of a revision, nil if it does not exist.
func (h habitat) at(name string, revision uint64) *fsm.Object {
	switch {
	case h.made != nil:
		return h.made
	case h.objects > 0 || namespace.IsFounding(name):
		return decide.Implied(name, revision)
	}
	return nil
}

func (w *places) showState(state *fsm.State) error {
	if err := w.pace.step(); err != nil {
		return err
	}
	w.know(state)
	for _, name := range w.server.namespacesIn(state) {
		if err := w.pace.step(); err != nil {
			return err
		}
		object := namespaceIn(state, name)
		if !w.selector.selectsNamespace(object) {
			continue
		}
		if err := w.show(media.EventAdded, object); err != nil {
			return err
		}
	}
	return nil
}

// know fills in known from a state.
func (w *places) know(state *fsm.State) {
	w.known = make(map[string]habitat)
	for _, name := range w.server.namespacesIn(state) {
		here := habitat{made: state.Get(namespace.Key(name))}
		for _, resource := range w.server.resources {
			here.objects += state.Count(resource, name, "")
		}
		w.known[name] = here
	}
}

func (w *places) showEvent(event *fsm.Event) error {
	inside := event.Object.Key.Resource != namespace.Resource
	if inside && event.Type == fsm.Modified {
		return nil
	}
	if w.known == nil {
		before, err := w.server.store.History().At(event.Revision - 1)
		if errors.Is(err, fsm.ErrExpired) {
			w.fail(w.tooOld())
		}
		if err != nil {
			return err
		}
		w.know(before)
	}
	name := event.Object.Key.Namespace
	before := w.known[name]
	after := before.changed(event, inside)
	if after == (habitat{}) {
		delete(w.known, name)
	} else {
		w.known[name] = after
	}
	if inside && (before.made != nil || before.objects > 0 && after.objects > 0 || namespace.IsFounding(name)) {
		return nil
	}
	return w.showChange(before.at(name, event.Revision), after.at(name, event.Revision), event.Revision)
}

func (h habitat) changed(event *fsm.Event, inside bool) habitat {
	switch {
	case inside && event.Type == fsm.Added:
		h.objects++
	case inside:
		h.objects--
	case event.Type == fsm.Deleted:
		h.made = nil
	default:
		h.made = event.Object
	}
	return h
}

// showChange shows the change of a namespace from was to is, as the watch's selector sees it. Either may be nil.
func (w *places) showChange(was, is *fsm.Object, revision uint64) error {
	before, after := was != nil && w.selector.selectsNamespace(was), is != nil && w.selector.selectsNamespace(is)
	switch {
	case before && after && decide.IsImplied(is):
		// A stored namespace was deleted, but there is an object in it already. Clients that wait for the deletion must see it. A watch
		// that resumes from the first of these two events shows both again.
		if err := w.show(media.EventDeleted, asOf(was, revision-1)); err != nil {
			return err
		}
		return w.show(media.EventAdded, is)
	case before && after:
		return w.show(media.EventModified, is)
	case after:
		return w.show(media.EventAdded, is)
	case before:
		return w.show(media.EventDeleted, asOf(was, revision))
	}
	return nil
}

// asOf returns a deleted version under the revision of its deletion.
func asOf(o *fsm.Object, revision uint64) *fsm.Object {
	return &fsm.Object{Key: o.Key, UID: o.UID, Revision: revision, Data: o.Data}
}
