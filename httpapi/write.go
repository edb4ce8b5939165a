package httpapi

import (
	"context"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/fieldmanager"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

// The way of a write, after pipeline.go has authorized the request and read its body:
//
//  1. The verb (update.go, patch.go, apply.go, delete.go) decodes the body and passes a decision to write.
//  2. commit runs the decision on this node's version of the object. Package decide returns the next version or an error.
//  3. store.Change proposes the command and waits for its result. The command names the version that it was decided on: if another
//     change came first, step 2 runs again.
//  4. answerTo makes the response. respond.go sends it, unless the deadline has passed.
//
// A create needs no present version, so create.go proposes its command without reading first.

// write commits what decision makes of the object in the request's path, and returns the answer. decision gets nil if there is no such
// object. It may run several times, so it must have no effect of its own. A dry run writes nothing.
func (s *server) write(q *request, dryRun bool, decision func(present *fsm.Object) (decide.Next, error)) (*response, error) {
	var (
		proposed bool  // an earlier round made a command, which the log rejected
		heldBack error // once refused, the request does not wait again
		replaced *fsm.Object
	)
	next, version, err := s.commit(s.commandContext(q), q.key, dryRun, func(present *fsm.Object) (decide.Next, error) {
		if heldBack == nil {
			heldBack = q.affordRound(present, proposed)
		}
		if heldBack != nil {
			return decide.Next{}, heldBack
		}
		replaced = present
		next, err := decision(present)
		q.rise()
		proposed = err == nil && next.Op != 0 && !dryRun
		if err == nil && next.Op == fsm.OpCreate {
			err = s.authorizeCreate(q)
		}
		if err == nil && next.Op != 0 && !next.Gone {
			// If rendering found this out, the client would get an error although the write was done.
			err = q.form.Check(false)
		}
		return next, err
	})
	for _, warning := range next.Warnings {
		q.warn(warning)
	}
	if err != nil {
		return nil, err
	}
	q.trail.renewal = s.config.AuditOmitsRenewals && !dryRun && next.Op == fsm.OpUpdate && isRenewal(q.kind, replaced, next.Written)
	return answerTo(q.kind, &next, version, dryRun), nil
}

// commit makes the change that decision makes of the object under key. It returns the last decision, and the version that is stored then,
// or was stored last.
func (s *server) commit(ctx context.Context, key fsm.Key, dryRun bool, decision func(present *fsm.Object) (decide.Next, error)) (
	next decide.Next, version *fsm.Object, err error) {
	var command fsm.Command
	result, err := store.Change(ctx, s.store, func(state *fsm.State) (fsm.Command, error) {
		command = fsm.Command{}
		version = s.present(state, key)
		var err error
		if next, err = decision(version); err == nil && next.Op != 0 && !dryRun {
			command, err = next.Command(key, version)
		}
		return command, err
	})
	if err == nil && len(command.Object) > 0 {
		version = written(&command, result)
	}
	return next, version, err
}

// written returns a copy of the version that a command wrote. The JSON of a copy is not cached, since most renewals are never read.
func written(command *fsm.Command, result fsm.Result) *fsm.Object {
	return &fsm.Object{Key: command.Key, UID: command.UID, Revision: result.Revision, Data: command.Object}
}

// answerTo returns the answer to a write that made next. stored is the result of commit.
func answerTo(kind *decide.Kind, next *decide.Next, stored *fsm.Object, dryRun bool) *response {
	answer := &response{code: http.StatusOK}
	switch {
	case next.Op == fsm.OpCreate:
		answer.code = http.StatusCreated
	case next.Begun:
		answer.code = http.StatusAccepted
	}
	switch {
	case next.Gone:
		answer.value = deleted(kind, stored)
	case next.Shown != nil:
		if next.Written != nil && !dryRun {
			next.Shown.SetResourceVersion(version(stored.Revision))
		}
		answer.value = next.Shown
	case next.Written != nil && dryRun:
		answer.value = next.Written
	default:
		answer.object = stored
	}
	return answer
}

// deleted is the Status for a delete that took effect at once.
func deleted(kind *decide.Kind, gone *fsm.Object) *metav1.Status {
	return &metav1.Status{
		Status: metav1.StatusSuccess,
		Details: &metav1.StatusDetails{
			Name: gone.Key.Name, Group: kind.Group, Kind: kind.Resource.Resource, UID: types.UID(gone.UID),
		},
	}
}

// by returns who makes the request's change, and the time.
func (s *server) by(q *request, manager string) decide.By {
	by := decide.By{Manager: manager, Now: wallclock.Now()}
	switch {
	case q.proven != nil && q.proven.Forwarded:
		by.Origin = decide.ThroughKubernetes
	case s.config.GarbageCollected != nil && s.config.GarbageCollected():
		by.Origin = decide.BesideKubernetes
	}
	return by
}

// manager returns the name of the field manager that owns the fields set by this request.
func (q *request) manager(options *metav1.PatchOptions) string {
	return fieldmanager.Name(options.FieldManager, q.http.UserAgent())
}
