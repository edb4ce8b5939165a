package store

import (
	"context"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/seeded"
)

// Local returns the node's own state, which may be old. Like every read here, it returns ErrMoved in place of a state whose objects are
// only a copy of another store's.
func Local(node Node) (*fsm.State, error) { return own(node.State()) }

func own(state *fsm.State) (*fsm.State, error) {
	if state.Move().Phase != fsm.Own {
		return nil, ErrMoved
	}
	return state, nil
}

// Newest returns a state with all writes acknowledged before the call.
func Newest(ctx context.Context, node Node) (*fsm.State, error) {
	if seeded.ReadLocal {
		return Local(node)
	}
	if err := node.Barrier(ctx); err != nil {
		return nil, err
	}
	return Local(node)
}

// NotOlder returns a state at revision or later. It waits for it until ctx ends: the revision may be of another cluster, and never come.
func NotOlder(ctx context.Context, node Node, revision uint64) (*fsm.State, error) {
	if state := node.State(); state.Revision() >= revision {
		return own(state)
	}
	if err := node.WaitRevision(ctx, revision); err != nil {
		return nil, err
	}
	return Local(node)
}

// At returns the state as it was at revision, and waits like NotOlder for a revision that the node has not reached. It returns
// fsm.ErrExpired if the history no longer has the revision.
func At(ctx context.Context, node Node, revision uint64) (*fsm.State, error) {
	if _, err := NotOlder(ctx, node, revision); err != nil {
		return nil, err
	}
	state, err := node.History().At(revision)
	if err != nil {
		return nil, err
	}
	return own(state)
}
