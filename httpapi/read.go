package httpapi

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
)

// The way of a read, after pipeline.go has authorized the request:
//
//  1. The verb (get.go, list.go, watch.go) parses the resourceVersion and asks this file for a state. Without a version it calls newest,
//     which waits for a read barrier and so needs a quorum. With a version it calls notOlder, which asks no other node. A list at an
//     exact version, such as a later page, calls exactly.
//  2. The verb takes its objects from that state. A state is immutable, so this needs no lock.
//  3. render.go encodes the objects and respond.go sends them. A watch goes on with the changes that cluster/follow reads for it.

// versionWait limits how long a read waits for a revision that this node has not reached yet.
const versionWait = 3 * time.Second

// parseVersion parses a resourceVersion; an empty one is 0. The client's Status for an invalid one depends on the verb.
func parseVersion(given string) (uint64, error) {
	if given == "" {
		return 0, nil
	}
	revision, err := strconv.ParseUint(given, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("resourceVersion: Invalid value: %q: %w", given, err)
	}
	return revision, nil
}

// newest returns a state with all writes acknowledged before the call. On a node that is cut off, it returns an error after
// Config.Deadline, or at once if the node knows it.
func (s *server) newest() (*fsm.State, error) {
	if err := s.checkQuorum(); err != nil {
		return nil, err
	}
	return store.Newest(s.deadlines.until(time.Now().Add(s.config.Deadline)), s.store)
}

// notOlder returns a state at revision or later. It waits up to versionWait for it.
func (s *server) notOlder(ctx context.Context, revision uint64) (*fsm.State, error) {
	if state, err := store.Local(s.store); err != nil || state.Revision() >= revision { // most reads, which need no timer
		return state, err
	}
	waiting, cancel := context.WithTimeout(ctx, versionWait)
	defer cancel()
	state, err := store.NotOlder(waiting, s.store, revision)
	switch {
	case err == nil:
		return state, nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case errors.Is(err, context.DeadlineExceeded):
		return nil, tooLarge(revision, s.store.State().Revision())
	}
	return nil, err
}

// exactly returns the state as it was at revision.
func (s *server) exactly(q *request, revision uint64) (*fsm.State, error) {
	if _, err := s.notOlder(q.context(), revision); err != nil {
		return nil, err
	}
	if err := q.sit(); err != nil { // the history undoes the changes since then
		return nil, err
	}
	return store.At(q.context(), s.store, revision)
}

// tooLarge is the error for a revision that was not reached in time: this node lags, or the client saw another cluster.
func tooLarge(revision, current uint64) error {
	err := apierrors.NewTimeoutError(fmt.Sprintf("Too large resource version: %d, current: %d", revision, current), 1)
	err.ErrStatus.Details.Causes = []metav1.StatusCause{{
		Type: metav1.CauseTypeResourceVersionTooLarge, Message: "Too large resource version",
	}}
	return err
}
