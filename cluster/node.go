package cluster

import (
	"context"
	"io"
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
	life      *life
	config    Config
	timing    Timing
	logger    hclog.Logger
	machine   *fsm.Machine
	transport *raftnet.Transport
	stores    *raftstore.Stores
	log       *raftstore.BackgroundLog // below stores.Log
	disk      *timedLog                // below log
	watchdog  *raftstore.Watchdog

	leaders    *leaderview.Publisher
	proposer   *proposer.Proposer
	committer  *committer.Committer
	links      *links
	server     *server
	barriers   gather // read barriers of this node's callers
	rounds     gather // read rounds of the leader, for itself and for its followers
	readiness  *readiness
	leaderLink leaderLink
	snapshots  *snapshotter.Snapshotter
	comparison comparison
	forming    forming
	addresses  *addresses
	peers      *peers // set by resume
	prober     *prober
	port       io.Closer     // the peer port; nil if the caller of Open supplies the connections
	changing   chan struct{} // capacity 1: holds a token while this leader changes the members

	rejectedJoins   *quietlog.Refusals
	reconfiguration reconfiguration
	bound           bool          // see askBound; only resume and then joinCluster use it
	narrowed        bool          // loadBinding has dropped addresses from Config.Join
	lastAdmission   uint64        // the highest that this node has given as leader; changing guards it
	admission       atomic.Uint64 // the index that this node's log has yet to reach, 0 for none

	transferring atomic.Bool // one transfer of the leadership is under way

	// What an earlier run left in the data directory. They never change.
	rosterBefore  datadir.Members
	appliedBefore lineage.Point

	doubted atomic.Bool // a member refused this node's data directory, and the cluster has not been asked yet
	refusal sync.Once   // has noteRefusal write only one refusal: several members may refuse at once

	// ctx ends when the node stops; tasks are all goroutines that end with it.
	ctx   context.Context
	stop  context.CancelFunc
	tasks sync.WaitGroup
	// takesPart is the one goroutine that starts Raft and makes this node a leader. It ends before Raft is stopped.
	takesPart sync.WaitGroup
}

// core returns the Raft instance. It is nil until this node may take part in its cluster.
func (n *Node) core() *raft.Raft { return n.life.now().raft }

// leadsOthers reports whether Raft has made this node the leader of at least two voters.
func (n *Node) leadsOthers() bool {
	r := n.core()
	return r != nil && r.State() == raft.Leader && len(raftnet.Voters(r)) > 1
}

// WaitRevision returns once this node's state has reached revision, or with the context's error.
func (n *Node) WaitRevision(ctx context.Context, revision uint64) error {
	return n.machine.WaitRevision(ctx, revision)
}

// State returns this node's newest state, which may lag behind the cluster's.
func (n *Node) State() *fsm.State { return n.machine.State() }

// History returns this node's window of changes.
func (n *Node) History() *fsm.History { return n.machine.History() }

// formed reports whether this node's machine knows the members of the cluster, itself among them.
func (n *Node) formed() bool {
	incarnation, recorded := n.machine.Incarnation(n.config.ID)
	return recorded && incarnation == n.config.Incarnation // an early part of the log may name a former directory
}

// servers returns the members in Raft's newest configuration, committed or not, and nil before this node takes part.
func (n *Node) servers() []raft.Server {
	r := n.core()
	if r == nil {
		return nil
	}
	return r.GetConfiguration().Configuration().Servers
}

// configured reports whether a node is in Raft's newest configuration.
func (n *Node) configured(id string) bool {
	return slices.ContainsFunc(n.servers(), func(s raft.Server) bool { return string(s.ID) == id })
}

// votes reports whether a node is a voter in Raft's newest configuration.
func (n *Node) votes(id string) bool {
	return slices.ContainsFunc(n.servers(), func(s raft.Server) bool { return string(s.ID) == id && s.Suffrage == raft.Voter })
}

func (n *Node) roster() datadir.Members {
	known := make(datadir.Members)
	for id, member := range n.machine.Members() {
		if member.Incarnation != "" {
			known[id] = member.Incarnation
		}
	}
	return known
}
