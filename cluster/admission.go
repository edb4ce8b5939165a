package cluster

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/raftstore"
)

// A node that has joined receives the log from its start, and Raft acts on each configuration in it. An early one may give a vote to a
// former member with the same ID, or even list no other voter. So the node stands for no election until its log reaches the index of
// its admission, which the leader sends with its answer. The leader promotes it only after that.

// noElection is an election timeout that never passes. The library has no other way to keep a voter from standing.
const noElection = 10 * 365 * 24 * time.Hour

// keepAdmission stores the index that this node's log has yet to reach, 0 for none.
func (n *Node) keepAdmission(index uint64) error {
	if index == n.admission.Load() {
		return nil
	}
	if err := n.stores.Stable.Set([]byte(raftstore.KeyAdmission), binary.BigEndian.AppendUint64(nil, index)); err != nil {
		return err
	}
	n.admission.Store(index)
	return nil
}

// loadAdmission reads what an earlier run of this node stored.
func (n *Node) loadAdmission() error {
	data, err := n.stores.Stable.Get([]byte(raftstore.KeyAdmission))
	switch {
	case raftstore.NotFound(err), err == nil && len(data) == 0:
		return nil
	case err != nil:
		return err
	case len(data) != 8:
		return fmt.Errorf("%s has %d bytes", raftstore.KeyAdmission, len(data))
	}
	n.admission.Store(binary.BigEndian.Uint64(data))
	return nil
}

// awaitAdmission returns nil once this node may stand for election.
func (n *Node) awaitAdmission(ctx context.Context, r *raft.Raft) error {
	if n.admission.Load() == 0 {
		return nil
	}
	for r.LastIndex() < n.admission.Load() {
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
	return n.keepAdmission(0)
}
