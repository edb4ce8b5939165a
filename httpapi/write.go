package httpapi

import (
	"context"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/internal/fieldmanager"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

// After pipeline.go has authorized a write and read its body, the write takes these steps:
//
//  1. The handler (update.go, patch.go, apply.go, delete.go) decodes the body and calls write with a decideNext function.
//  2. commit calls decideNext with this node's current version of the object. decideNext returns the next version (see package decide) or an error.
//  3. store.Change proposes the command and waits for its result. The command is conditional on the version that decideNext saw: if
//     another write was committed first, step 2 runs again.
//  4. responseForWrite builds the response. respond.go sends it, unless the deadline has passed.
//
// A create does not depend on a current version, so create.go proposes its command without reading first.

// write commits the change that decideNext computes for the object in the request's path, and returns the response. current is nil if the
// object does not exist. decideNext may be called several times, so it must have no side effects. A dry run writes nothing.
func (s *server) write(q *request, dryRun bool, decideNext func(current *fsm.Object) (decide.Next, error)) (*response, error) {
	var (
		proposed bool        // an earlier attempt proposed a command, which failed with a conflict
		limitErr error       // set once a concurrency or memory limit rejects the request, so that later attempts fail without queuing again
		replaced *fsm.Object // the version of the object that the last attempt was based on
	)
	q.times.beginWait()
	next, stored, err := s.commit(s.commandContext(q), q.key, dryRun, func(current *fsm.Object) (decide.Next, error) {
		q.times.endWait()
		defer q.times.beginWait()
		if limitErr == nil {
			limitErr = q.reserveForAttempt(current, proposed)
		}
		if limitErr != nil {
			return decide.Next{}, limitErr
		}
		replaced = current
		next, err := decideNext(current)
		q.releaseSeat()
		proposed = err == nil && next.Op != 0 && !dryRun
		if err == nil && next.Op == fsm.OpCreate {
			err = s.authorizeCreate(q)
		}
		if err == nil && next.Op != 0 && !next.Gone {
			// Check the response format now. If it failed only during rendering, the client would get an error for a committed write.
			err = q.format.Check(false)
		}
		if err == nil {
			err = s.lateness(q, true) // a command that is proposed without time to wait for it would have an unknown outcome
		}
		return next, err
	})
	q.times.endWait()
	for _, warning := range next.Warnings {
		q.warn(warning)
	}
	if err != nil {
		return nil, err
	}
	q.auditInfo.renewal = s.config.AuditOmitsRenewals && !dryRun && next.Op == fsm.OpUpdate && isRenewal(q.kind, replaced, next.Written)
	return responseForWrite(q.kind, &next, stored, dryRun), nil
}

// commit proposes the change that decideNext computes for the object at key, and retries on conflicts. It returns the last result of
// decideNext, and the object as stored afterwards or, after a deletion, as it was last stored.
func (s *server) commit(ctx context.Context, key fsm.Key, dryRun bool, decideNext func(current *fsm.Object) (decide.Next, error)) (
	next decide.Next, stored *fsm.Object, err error) {
	var command fsm.Command
	result, err := store.Change(ctx, s.store, func(state *fsm.State) (fsm.Command, error) {
		command = fsm.Command{}
		stored = s.lookup(state, key)
		var err error
		if next, err = decideNext(stored); err == nil && next.Op != 0 && !dryRun {
			command, err = next.Command(key, stored)
		}
		return command, err
	})
	if err == nil && len(command.Object) > 0 {
		stored = writtenObject(&command, result)
	}
	return next, stored, err
}

// writtenObject builds a copy of the object that a command stored, for the response. It leaves Created at 0, which keeps the copy out of the jsonCache.
func writtenObject(command *fsm.Command, result fsm.Result) *fsm.Object {
	return &fsm.Object{Key: command.Key, UID: command.UID, Revision: result.Revision, Data: command.Object}
}

// responseForWrite builds the response to a successful write from the results of commit.
func responseForWrite(kind *decide.Kind, next *decide.Next, stored *fsm.Object, dryRun bool) *response {
	resp := &response{code: http.StatusOK}
	switch {
	case next.Op == fsm.OpCreate:
		resp.code = http.StatusCreated
	case next.Begun:
		resp.code = http.StatusAccepted
	}
	switch {
	case next.Gone:
		resp.value = deletedStatus(kind, stored)
	case next.Shown != nil:
		if next.Written != nil && !dryRun {
			next.Shown.SetResourceVersion(formatRevision(stored.Revision))
		}
		resp.value = next.Shown
	case next.Written != nil && dryRun:
		resp.value = next.Written
	default:
		resp.object = stored
	}
	return resp
}

// deletedStatus returns the Status for a delete that removed the object immediately.
func deletedStatus(kind *decide.Kind, object *fsm.Object) *metav1.Status {
	return &metav1.Status{
		Status: metav1.StatusSuccess,
		Details: &metav1.StatusDetails{
			Name: object.Key.Name, Group: kind.Group, Kind: kind.Resource.Resource, UID: types.UID(object.UID),
		},
	}
}

// changeAuthor describes the circumstances of a change: its field manager, its time, and whether a Kubernetes cluster is involved (see decide.Origin).
func (s *server) changeAuthor(q *request, manager string) decide.By {
	author := decide.By{Manager: manager, Now: wallclock.Now()}
	switch {
	case q.authenticated != nil && q.authenticated.Forwarded:
		author.Origin = decide.ThroughKubernetes
	case s.config.GarbageCollected != nil && s.config.GarbageCollected():
		author.Origin = decide.BesideKubernetes
	}
	return author
}

// manager returns the name of the field manager that owns the fields set by this request.
func (q *request) manager(options *metav1.PatchOptions) string {
	return fieldmanager.Name(options.FieldManager, q.http.UserAgent())
}
