package cluster

import (
	"context"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/committer"
	"github.com/leasehold/leasehold/cluster/internal/datadir"
	"github.com/leasehold/leasehold/cluster/internal/leaderview"
	"github.com/leasehold/leasehold/cluster/internal/lineage"
	"github.com/leasehold/leasehold/cluster/internal/proposer"
	"github.com/leasehold/leasehold/cluster/internal/quietlog"
	"github.com/leasehold/leasehold/cluster/internal/raftnet"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
	"github.com/leasehold/leasehold/cluster/internal/snapshotter"
	"github.com/leasehold/leasehold/fsm"
)

// Node is one member of the cluster.
type Node struct {
	lifecycle *lifecycle
	config    Config
	timing    Timing
	logger    hclog.Logger
	machine   *fsm.Machine
	transport *raftnet.Transport
	stores    *raftstore.Stores
	log       *raftstore.BackgroundLog // the log store that Raft uses; it can write entries in the background
	disk      *timedLog                // the layer below the field log; it measures the latency of each write
	watchdog  *raftstore.Watchdog

	leaders          *leaderview.Publisher // the leader that this node currently knows
	proposer         *proposer.Proposer
	committer        *committer.Committer
	client           *peerClient
	server           *server
	barriers         coalescer // lets concurrent Barrier calls share one read index request
	readIndexRounds  coalescer // on the leader: lets concurrent read index requests share one quorum check
	readiness        *readiness
	leaderLink       leaderLink
	snapshots        *snapshotter.Snapshotter
	stateHashes      stateHashes
	bootstrapRecord  bootstrapRecord
	addresses        *addresses
	peers            *peers // decides which peers this node trusts, and whether it may serve clients; set by Node.resume
	prober           *prober
	resumption       resumption
	port             io.Closer     // the peer port; nil if the caller of Open supplies the connections
	memberChangeLock chan struct{} // a mutex (capacity 1) that the leader holds while it changes the members

	rejectedJoins        *quietlog.Refusals // rate-limited log of rejected join requests
	reconfiguration      reconfiguration
	joinAddressesStored  bool          // requestJoin has persisted Config.Join; used only during startup, so it needs no lock
	joinAddressesDropped bool          // loadJoinAddresses has removed addresses from Config.Join, because an earlier join used other ones
	lastJoinIndex        uint64        // the highest joinIndex that this leader has sent to a joining node; guarded by memberChangeLock
	joinIndex            atomic.Uint64 // after a join, the log index that this node must reach before it may stand for election; otherwise 0

	transferring atomic.Bool   // a leadership transfer is in progress
	floorRaised  chan struct{} // capacity 1: wakes keepAboveFloor

	// The member list and applied index that were in the data directory at startup. They never change.
	membersAtStart datadir.Members
	appliedAtStart lineage.Point

	directoryIDRejected atomic.Bool // set when a member rejects this node's data directory ID, so that watchMembership checks for a removal
	clusterHintOnce     sync.Once   // makes saveClusterHintForRepair write its file at most once

	// ctx is canceled when the node stops. tasks tracks the goroutines that exit with it.
	ctx   context.Context
	stop  context.CancelFunc
	tasks sync.WaitGroup
	// runRaftGroup tracks the runRaft goroutine, the only one that starts Raft and the leader's work. shutdown waits for it before stopping Raft.
	runRaftGroup sync.WaitGroup
}

// raft returns the Raft instance, or nil until the node belongs to a cluster and has started Raft.
func (n *Node) raft() *raft.Raft { return n.lifecycle.load().raft }

// isLeaderWithPeers reports whether this node is the Raft leader of a cluster with at least two voters.
func (n *Node) isLeaderWithPeers() bool {
	r := n.raft()
	return r != nil && r.State() == raft.Leader && len(raftnet.Voters(r)) > 1
}

// WaitRevision returns once this node's state has reached revision, or with the context's error.
func (n *Node) WaitRevision(ctx context.Context, revision uint64) error {
	return n.machine.WaitRevision(ctx, revision)
}

// State returns this node's newest state, which may lag behind the cluster's.
func (n *Node) State() *fsm.State { return n.machine.State() }

// History returns the recent changes that this node keeps for watches.
func (n *Node) History() *fsm.History { return n.machine.History() }

// isRecordedMember reports whether this node's state machine lists this node, with its current data directory, as a member.
func (n *Node) isRecordedMember() bool {
	dataDirID, recorded := n.machine.Incarnation(n.config.ID)
	return recorded && dataDirID == n.config.Incarnation // the node ID is not enough: old log entries may name a former member with that ID
}

// servers returns the members in Raft's latest configuration, committed or not, or nil before Raft has started.
func (n *Node) servers() []raft.Server {
	r := n.raft()
	if r == nil {
		return nil
	}
	return r.GetConfiguration().Configuration().Servers
}

func (n *Node) memberAddresses() []string { return slices.Collect(maps.Values(n.addresses.known())) }

func (n *Node) inConfiguration(id string) bool {
	return slices.ContainsFunc(n.servers(), func(s raft.Server) bool { return string(s.ID) == id })
}

// isVoter reports whether a node is a voter in Raft's latest configuration, which may be uncommitted.
func (n *Node) isVoter(id string) bool {
	return slices.ContainsFunc(n.servers(), func(s raft.Server) bool { return string(s.ID) == id && s.Suffrage == raft.Voter })
}

func (n *Node) memberDataDirIDs() datadir.Members {
	known := make(datadir.Members)
	for id, member := range n.machine.Members() {
		if member.Incarnation != "" {
			known[id] = member.Incarnation
		}
	}
	return known
}
