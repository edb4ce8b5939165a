package cluster

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

// A node that has just joined replays the log from the start, and Raft acts on each configuration in it. An early configuration may list a former
// member with the same ID as a voter, or even as the only voter. The new node must not act as that voter. So the leader sends it a join index: the
// leader's applied index when it accepted the join. Until its log reaches that index, the new node does not stand for election and is not promoted.

// infiniteElectionTimeout never expires in practice. hashicorp/raft has no other way to keep a voter from starting an election.
const infiniteElectionTimeout = 10 * 365 * 24 * time.Hour

// storeJoinIndex persists the log index that this node must reach before it may stand for election. 0 lifts the restriction.
func (n *Node) storeJoinIndex(index uint64) error {
	if index == n.joinIndex.Load() {
		return nil
	}
	if err := n.stores.Stable.Set([]byte(raftstore.KeyAdmission), binary.BigEndian.AppendUint64(nil, index)); err != nil {
		return err
	}
	n.joinIndex.Store(index)
	return nil
}

func (n *Node) loadJoinIndex() error {
	data, err := n.stores.Stable.Get([]byte(raftstore.KeyAdmission))
	switch {
	case raftstore.NotFound(err), err == nil && len(data) == 0:
		return nil
	case err != nil:
		return err
	case len(data) != 8:
		return fmt.Errorf("invalid %s in the stable store: %d bytes instead of 8", raftstore.KeyAdmission, len(data))
	}
	n.joinIndex.Store(binary.BigEndian.Uint64(data))
	return nil
}

// awaitJoinIndex waits until the log of a newly joined node reaches its join index, and then lets the node stand for election.
func (n *Node) awaitJoinIndex(ctx context.Context, r *raft.Raft) error {
	if n.joinIndex.Load() == 0 {
		return nil
	}
	for r.LastIndex() < n.joinIndex.Load() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(n.config.ElectionTimeout / 10):
		}
	}
	err := n.transport.Reload(func(settings *raft.ReloadableConfig) {
		settings.HeartbeatTimeout, settings.ElectionTimeout = n.config.ElectionTimeout, n.config.ElectionTimeout
	})
	if err != nil {
		return err
	}
	return n.storeJoinIndex(0)
}
