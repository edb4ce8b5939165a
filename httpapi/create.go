package httpapi

import (
	"cmp"
	"errors"
	"net/http"
	"strconv"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/namespace"
	"github.com/leasehold/leasehold/httpapi/object"
)

// maxGenerated is how many names create tries for one generateName before it reports a conflict.
const maxGenerated = 8

// errVersionOnCreate becomes 500, as at kube-apiserver. A dry run skips this check and returns the version.
var errVersionOnCreate = errors.New("resourceVersion should not be set on objects to be created")

// create does not look up the name in the local state: the log decides whether it is free.
func (s *server) create(q *request) (*response, error) {
	options, err := q.writeOptions("CreateOptions")
	if err != nil {
		return nil, err
	}
	sent, err := decodeObject(q, options)
	if err != nil {
		return nil, err
	}
	if err := q.kind.InNamespace(sent, q.key.Namespace); err != nil {
		return nil, err
	}
	if err := q.restrictNode(sent.GetName(), cmp.Or(sent.GetName(), sent.GetGenerateName(), "Unknown")); err != nil {
		return nil, err
	}
	if err := s.restrictLock(q, cmp.Or(sent.GetName(), sent.GetGenerateName()+"*")); err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		next := sent
		if sent.GetName() == "" && sent.GetGenerateName() != "" {
			next = object.Copy(sent)
		}
		if err := s.admit(q, next); err != nil {
			return nil, err
		}
		decided, err := q.kind.Create(next, s.by(q, q.manager(options)))
		for _, warning := range decided.Warnings {
			q.warn(warning)
		}
		if err != nil {
			return nil, err
		}
		if version, err := strconv.ParseUint(next.GetResourceVersion(), 10, 64); err == nil && version != 0 && len(options.DryRun) == 0 {
			return nil, errVersionOnCreate
		}
		answer, err := s.insert(q, len(options.DryRun) > 0, &decided)
		if !errors.Is(err, errExists) {
			return answer, err
		}
		if next == sent || attempt == maxGenerated {
			taken := s.store.State().Get(q.kind.Key(next.GetNamespace(), next.GetName()))
			return nil, q.kind.AlreadyExists(next, taken != nil && q.kind.Stored(taken).Deleted())
		}
	}
}

// errExists means that the name of a new object is taken.
var errExists = errors.New("the name is taken")

// insert proposes the first version of an object.
func (s *server) insert(q *request, dryRun bool, decided *decide.Next) (*response, error) {
	if err := q.form.Check(false); err != nil { // before the write, which could not be taken back
		return nil, err
	}
	next := decided.Written
	if q.kind.Global && namespace.IsFounding(next.GetName()) {
		return nil, errExists
	}
	q.rise()
	ctx, key := s.commandContext(q), q.kind.Key(next.GetNamespace(), next.GetName())
	if dryRun {
		state, err := store.Newest(ctx, s.store)
		if err != nil {
			return nil, err
		}
		if state.Get(key) != nil {
			return nil, errExists
		}
		return &response{code: http.StatusCreated, value: next}, nil
	}
	command, err := decided.Command(key, nil)
	if err != nil {
		return nil, err
	}
	result, err := store.Once(ctx, s.store, command)
	if errors.Is(err, store.ErrRefused) {
		_ = s.store.WaitRevision(ctx, result.Revision) // lets create see the object; if it fails, only the message is less exact
		return nil, errExists
	}
	if err != nil {
		return nil, err
	}
	return &response{code: http.StatusCreated, object: written(&command, result)}, nil
}

// admit refuses to create an object in a namespace that is being deleted. It looks at this node's state, which may lag: before it
// refuses it looks again after a barrier, since the namespace may be gone by now. An object that a lagging node creates is deleted with
// the others. A kind may refuse more.
func (s *server) admit(q *request, next object.Object) error {
	if q.kind.Admit != nil {
		if err := q.kind.Admit(s.store.State(), next); err != nil {
			return err
		}
	}
	if q.kind.Global || !decide.Terminating(s.store.State(), next.GetNamespace()) {
		return nil
	}
	state, err := s.newest()
	if err != nil || !decide.Terminating(state, next.GetNamespace()) {
		return err
	}
	return q.kind.NamespaceTerminating(next)
}
