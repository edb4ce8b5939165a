package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/raftnet"
)

// This file holds those parts of the seeded faults (fsm/seeded) that take more than a line. A binary without the faults
// never calls them.

// verifiedByRaft is a read round that relies on raft.VerifyLeader.
func (n *Node) verifiedByRaft(ctx context.Context, index uint64) (uint64, error) {
	select {
	case err := <-raftnet.DoneUntil(ctx, n.core().VerifyLeader()):
		return index, err
	case <-ctx.Done():
		return 0, fmt.Errorf("leadership was not verified: %w", ErrUnavailable)
	}
}

// hasBeenElected reports whether raft has made this node the leader, ready or not.
func (n *Node) hasBeenElected() bool {
	r := n.core()
	return r != nil && r.State() == raft.Leader
}

// handedOver returns once raft has handed the entries up to index to the machine.
func (n *Node) handedOver(ctx context.Context, index uint64) error {
	for n.core().AppliedIndex() < index {
		select {
		case <-time.After(time.Millisecond / 2):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
