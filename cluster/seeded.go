package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/raftnet"
)

// This file has helpers for the deliberate bugs that package fsm/seeded can enable to test the chaos harness. A production binary never calls them.

// readIndexViaVerifyLeader is a deliberate bug: it confirms leadership for a read with raft.VerifyLeader, which also counts outdated responses.
func (n *Node) readIndexViaVerifyLeader(ctx context.Context, index uint64) (uint64, error) {
	select {
	case err := <-raftnet.DoneUntil(ctx, n.raft().VerifyLeader()):
		return index, err
	case <-ctx.Done():
		return 0, fmt.Errorf("leadership was not verified: %w", ErrUnavailable)
	}
}

// isRaftLeader reports whether this node is in Raft's leader state, even if the node has not applied an entry of its term yet.
func (n *Node) isRaftLeader() bool {
	r := n.raft()
	return r != nil && r.State() == raft.Leader
}

// awaitRaftApplied is a deliberate bug: it waits only until Raft has queued the entries up to index, not until the state machine has applied them.
func (n *Node) awaitRaftApplied(ctx context.Context, index uint64) error {
	for n.raft().AppliedIndex() < index {
		select {
		case <-time.After(time.Millisecond / 2):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
