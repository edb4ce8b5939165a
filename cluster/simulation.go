package cluster

import (
	"context"
	"net"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/peerport"
	"github.com/leasehold/leasehold/cluster/internal/raftstore"
	"github.com/leasehold/leasehold/cluster/internal/vary"
	"github.com/leasehold/leasehold/fsm"
)

// Simulation has the hooks through which a simulator controls a node. Each field may be nil, and in production all are.
type Simulation struct {
	// Vary lets the simulator change an internal constant. It is called with the constant's name, its normal value, and the least value allowed. It
	// must return a value from least to 2*value, and always the same one for the same name. The names may change with each version.
	Vary func(name string, value, least int64) int64
	// Wrap may wrap the state machine and the stores that Raft uses, just before Raft starts.
	Wrap func(*fsm.Machine, *RaftParts)
	// StoreCall is called before each operation on the underlying log or stable store, below all wrappers. Its result is called after the operation.
	StoreCall func(operation string) (done func())
	// SyncSegment replaces the system call that makes an append to the log durable.
	SyncSegment func(*os.File) error
	// RaftLogger replaces Config.Logger for hashicorp/raft's messages. Repeated messages are not suppressed.
	RaftLogger hclog.Logger
	// Dial replaces TCP, and Handshaker replaces TLS, on the peer port.
	Dial       func(ctx context.Context, address string) (net.Conn, error)
	Handshaker peerport.Handshaker
	// WrapPeers may replace the transport, listeners and dialers of the peer port by wrappers, before the node opens.
	WrapPeers func(*Config)
}

// Open opens a node on a peer port like OpenDirectory, but does not lock or check a data directory. The caller must set Incarnation, Seed
// and the stores in config.
func (s Simulation) Open(config Config, port net.Listener) (*Node, error) {
	config.Simulation = s
	return openOnPort(context.Background(), Directory{Config: config, Port: port}, func() error { return nil })
}

// SaveSession saves a node's pending writes and their sequence numbers, as a VM snapshot that includes memory would. revert restores them.
func (Simulation) SaveSession(n *Node) (revert func()) { return n.proposer.Save() }

// EndSession makes a leader close the session of node id. A session numbers a node's commands, so that retries are applied only once.
func (Simulation) EndSession(ctx context.Context, leader *Node, id string) error {
	if leader.lifecycle.load().term == nil {
		return errNotLeader
	}
	_, err := leader.committer.Commit(ctx, fsm.Command{Op: fsm.OpEndSession, Node: id})
	return err
}

// RaftParts are the state machine and the fully wrapped stores that are passed to raft.NewRaft.
type RaftParts struct {
	Machine   raft.FSM
	Log       raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
}

// TryStores opens the stores in dir as a starting node would, and closes them. On an error that would terminate a node, a store calls exit instead.
func (s Simulation) TryStores(dir string, exit func(error)) error {
	stores, err := s.storeOptions().Open(dir, nil, exit, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	return stores.Close()
}

func (s Simulation) storeOptions() raftstore.Options {
	return raftstore.Options{Vary: s.Vary, SyncSegment: s.SyncSegment}
}

// withStoreCall combines two hooks for store operations: monitor and, if set, Simulation.StoreCall. Each returns a callback for the operation's end.
func (s Simulation) withStoreCall(monitor func(operation string) (done func())) func(string) func() {
	if s.StoreCall == nil {
		return monitor
	}
	return func(operation string) func() {
		monitorDone := monitor(operation)
		simulationDone := s.StoreCall(operation)
		return func() { simulationDone(); monitorDone() }
	}
}

// overridable returns value. In a simulation, Simulation.Vary may replace it by another duration, with least as the minimum.
func (n *Node) overridable(name string, value, least time.Duration) time.Duration {
	return vary.Constant(n.config.Simulation.Vary, name, value, least)
}
