package httpapi

import (
	"cmp"
	"errors"
	"net/http"
	"strconv"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// maxGenerateNameAttempts is how many names create tries for one generateName before it reports a conflict.
const maxGenerateNameAttempts = 8

// errVersionOnCreate rejects a create whose object has a resourceVersion. As in kube-apiserver, the status code is 500, and a dry run is not rejected.
var errVersionOnCreate = errors.New("resourceVersion should not be set on objects to be created")

// create handles POST. It leaves detecting a duplicate name to the state machine, because the local state may be stale.
func (s *server) create(q *request) (*response, error) {
	options, err := q.writeOptions("CreateOptions")
	if err != nil {
		return nil, err
	}
	submitted, err := decodeObject(q, options)
	if err != nil {
		return nil, err
	}
	if err := q.kind.InNamespace(submitted, q.key.Namespace); err != nil {
		return nil, err
	}
	if err := q.checkNodeRestriction(submitted.GetName(), cmp.Or(submitted.GetName(), submitted.GetGenerateName(), "Unknown")); err != nil {
		return nil, err
	}
	if err := s.authorizeLeaseName(q, cmp.Or(submitted.GetName(), submitted.GetGenerateName()+"*")); err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		next := submitted
		if submitted.GetName() == "" && submitted.GetGenerateName() != "" {
			next = object.Copy(submitted)
		}
		if err := s.admitCreate(q, next); err != nil {
			return nil, err
		}
		decision, err := q.kind.Create(next, s.changeAuthor(q, q.manager(options)))
		for _, warning := range decision.Warnings {
			q.warn(warning)
		}
		if err != nil {
			return nil, err
		}
		if version, err := strconv.ParseUint(next.GetResourceVersion(), 10, 64); err == nil && version != 0 && len(options.DryRun) == 0 {
			return nil, errVersionOnCreate
		}
		resp, err := s.insert(q, len(options.DryRun) > 0, &decision)
		if !errors.Is(err, errExists) {
			return resp, err
		}
		if next == submitted || attempt == maxGenerateNameAttempts {
			existing := s.store.State().Get(q.kind.Key(next.GetNamespace(), next.GetName()))
			return nil, q.kind.AlreadyExists(next, existing != nil && q.kind.Stored(existing).Deleted())
		}
	}
}

var errExists = errors.New("an object with this name already exists")

// insert writes a new object through Raft, or only checks that its name is free in a dry run. It returns errExists if the name is taken.
func (s *server) insert(q *request, dryRun bool, decision *decide.Next) (*response, error) {
	if err := q.format.Check(false); err != nil { // reject an unacceptable response format now, because the write cannot be undone
		return nil, err
	}
	next := decision.Written
	if q.kind.Global && namespace.IsFounding(next.GetName()) {
		return nil, errExists
	}
	q.releaseSeat()
	ctx, key := s.commandContext(q), q.kind.Key(next.GetNamespace(), next.GetName())
	if err := s.lateness(q, true); err != nil {
		return nil, err
	}
	q.times.beginWait()
	defer q.times.endWait()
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
	command, err := decision.Command(key, nil)
	if err != nil {
		return nil, err
	}
	result, err := store.Once(ctx, s.store, command)
	if errors.Is(err, store.ErrRefused) {
		_ = s.store.WaitRevision(ctx, result.Revision) // try to catch up, so that create can read the existing object for its error message
		return nil, errExists
	}
	if err != nil {
		return nil, err
	}
	return &response{code: http.StatusCreated, object: writtenObject(&command, result)}, nil
}

// admitCreate runs the kind's own admission check, and rejects creating an object in a terminating namespace.
//
// The local state may be stale, so it confirms with a linearizable read that the namespace is terminating. Wrongly accepting an object is harmless,
// because it is deleted with the rest of the namespace.
func (s *server) admitCreate(q *request, next object.Object) error {
	if q.kind.Admit != nil {
		if err := q.kind.Admit(s.store.State(), next); err != nil {
			return err
		}
	}
	if q.kind.Global || !decide.Terminating(s.store.State(), next.GetNamespace()) {
		return nil
	}
	q.times.beginWait()
	defer q.times.endWait()
	state, err := s.linearizableState()
	if err != nil || !decide.Terminating(state, next.GetNamespace()) {
		return err
	}
	return q.kind.NamespaceTerminating(next)
}
