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

// An authorized read takes these steps:
//
//  1. The handler (get.go, list.go, watch.go) parses the resourceVersion and obtains a state. Without a resourceVersion it calls
//     linearizableState, which waits for a read barrier and so needs a quorum. With one it calls stateNotOlderThan, which contacts no other
//     node. A list at an exact revision, such as a continued list, calls stateAt.
//  2. The handler reads its objects from that state. A state is immutable, so this needs no lock.
//  3. render.go encodes the objects and respond.go sends them. A watch then streams the changes that it reads through cluster/changefeed.

// revisionWaitTimeout limits how long a read waits for a revision that this node has not reached yet.
const revisionWaitTimeout = 3 * time.Second

// parseVersion parses a resourceVersion, and returns 0 for an empty one. The caller decides which status code a parse error gets.
func parseVersion(resourceVersion string) (uint64, error) {
	if resourceVersion == "" {
		return 0, nil
	}
	revision, err := strconv.ParseUint(resourceVersion, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("resourceVersion: Invalid value: %q: %w", resourceVersion, err)
	}
	return revision, nil
}

// linearizableState returns a state that includes all writes acknowledged before the call. On a node without a quorum it fails after
// Config.Deadline, or immediately if the node already knows that it has lost the quorum.
func (s *server) linearizableState() (*fsm.State, error) {
	if err := s.checkQuorum(); err != nil {
		return nil, err
	}
	return store.Newest(s.deadlines.contextUntil(time.Now().Add(s.config.Deadline)), s.store)
}

// stateNotOlderThan returns a state at revision or later. It waits up to revisionWaitTimeout for the node to reach that revision.
func (s *server) stateNotOlderThan(ctx context.Context, revision uint64) (*fsm.State, error) {
	if state, err := store.Local(s.store); err != nil || state.Revision() >= revision { // fast path, which avoids creating a timer
		return state, err
	}
	waitCtx, cancel := context.WithTimeout(ctx, revisionWaitTimeout)
	defer cancel()
	state, err := store.NotOlder(waitCtx, s.store, revision)
	switch {
	case err == nil:
		return state, nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case errors.Is(err, context.DeadlineExceeded):
		return nil, revisionTooLargeError(revision, s.store.State().Revision())
	}
	return nil, err
}

// stateAt returns the state as it was at revision.
func (s *server) stateAt(q *request, revision uint64) (*fsm.State, error) {
	if _, err := s.stateNotOlderThan(q.context(), revision); err != nil {
		return nil, err
	}
	if err := q.acquireSeat(); err != nil { // wait for a turn on the CPU, because rebuilding an old state from the history is expensive
		return nil, err
	}
	return store.At(q.context(), s.store, revision)
}

// revisionTooLargeError returns the error for a revision that this node did not reach in time, because it lags or the revision is from another cluster.
func revisionTooLargeError(revision, current uint64) error {
	err := apierrors.NewTimeoutError(fmt.Sprintf("Too large resource version: %d, current: %d", revision, current), 1)
	err.ErrStatus.Details.Causes = []metav1.StatusCause{{
		Type: metav1.CauseTypeResourceVersionTooLarge, Message: "Too large resource version",
	}}
	return err
}
