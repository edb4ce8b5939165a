package cluster

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/quietlog"
	"github.com/leasehold/leasehold/cluster/internal/vary"
	"github.com/leasehold/leasehold/fsm"
)

// Config configures a node. The network, stores and logger are injected, so that the same code runs over TLS and disks, in one process with
// its peers, and in a synctest bubble. Tunables that are zero take their defaults.
type Config struct {
	// ID is this node's permanent name. A data directory belongs to one ID.
	ID string
	// Initial maps the ID of each member of a new cluster, including this node, to its peer address. Once the data directory belongs to a
	// cluster, Initial only supplies addresses.
	Initial map[string]string
	// Advertise is the host:port at which the other members reach this node's peer port. The node sends it to each member, and it may
	// change across restarts. If it is empty, the node advertises no address, and dials the members in Initial only at the addresses given
	// there, because an address that works for other nodes may not work for this one.
	Advertise string
	// Join lists peer addresses of an existing cluster. If its data directory is empty, this node joins through them, and Initial only
	// supplies addresses. With JoinAsNonvoter, the node stays a non-voter until PromoteMember is called for it.
	Join           []string
	JoinAsNonvoter bool
	// Version is this node's version of Leasehold. It only appears in messages, those of other nodes included.
	Version string
	// Leave, unless nil, is called just before this node is removed from the cluster. It must return once clients are drained or ctx is done.
	Leave func(ctx context.Context)
	// Answer, unless nil, handles the questions that other members send with AskMembers.
	Answer func(ctx context.Context, question string) ([]byte, error)
	// Seed is the restored state with which a new cluster starts, or nil for an empty cluster. Only the member that bootstraps the cluster,
	// which has the lowest ID in Initial, may set it. Seed is ignored once the data directory belongs to a cluster.
	Seed *fsm.State
	// Incarnation is the random ID of this node's data directory. It distinguishes the node from others that have had the same node ID.
	Incarnation string

	// Transport carries Raft's own traffic. Its addresses are node IDs: LocalAddr must be ID. Open wraps it.
	Transport raft.Transport
	// Listener accepts, and Dial opens, the connections on which nodes call each other. Close closes Listener. Where
	// an accepted connection has a method PeerID() string, the caller must be that node.
	Listener net.Listener
	Dial     func(ctx context.Context, id string) (net.Conn, error)

	// JoinListener accepts, and JoinDial opens by address, the connections for joins, membership checks and probes. Close closes
	// JoinListener. Both may be nil. If a connection has a method PeerNames() []string, the result must include the remote node's ID.
	JoinListener net.Listener
	JoinDial     func(ctx context.Context, address string) (net.Conn, error)

	// Revoked, unless nil, returns an error if one of the certificates that a peer has sent is revoked. The peer port of OpenDirectory
	// calls it for each new connection, and every few seconds for the open ones.
	Revoked func(chain []*x509.Certificate) error
	// AuditJoin, unless nil, is called on the member that receives a join request. Calls for repeated rejections are rate limited.
	AuditJoin func(JoinAttempt)

	// Dir is the directory of the stores. If it is empty, Logs, Stable and Snapshots are used instead. In both cases, Open wraps the stores
	// with raftstore.Guard.
	Dir       string
	Logs      raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	// Release closes what was opened for this node besides the stores in Dir, such as its peer port. It is called last,
	// also when Open fails, and may be nil.
	Release func() error

	// Meters are called with measurements of the node's work.
	Meters Meters
	// Simulation has hooks for the simulator. It is zero in production.
	Simulation Simulation

	// Exit terminates the process. The node calls it when it must not continue: a store fails, its state differs from the other members',
	// or it cannot join its cluster. In a test, Exit may return, and the calling goroutine then stops.
	Exit   func(error)
	Logger hclog.Logger

	// ElectionTimeout is used for Raft's heartbeat, election and leader lease timeouts. Heartbeats are handled on Raft's main loop, so with
	// a shorter lease the leader would step down whenever two disks stall. Timing derives from it. Default 500 ms.
	ElectionTimeout time.Duration
	// CommitTimeout is how long an idle leader waits before it sends its commit index to a follower. Default 250 ms, at most half of ElectionTimeout.
	CommitTimeout time.Duration
	// MaxAppendEntries bounds the entries of one AppendEntries RPC, which are also limited to 4 MiB in total. Default 64.
	MaxAppendEntries int
	// MaxEntry bounds the size of a batch of commands that a node sends to the leader; a larger command is sent alone. The leader combines
	// batches into log entries of up to four times that size. Default 256 KiB.
	MaxEntry int
	// MaxCommand is the size of the largest command that Propose accepts, in bytes. Default 4 MiB.
	MaxCommand int
	// MaxWaiting bounds the bytes, and MaxWaitingCommands the number, of proposals that wait on this node to be sent.
	// Beyond them Propose returns ErrOverloaded. Defaults 64 MiB and 16384.
	MaxWaiting         int
	MaxWaitingCommands int

	// SnapshotBytes is how many bytes of log are applied between two snapshots. Default 64 MiB.
	SnapshotBytes int64
	// TrailingBytes is how much of the log is kept after a snapshot, so that lagging followers can catch up. Default 64 MiB.
	TrailingBytes int64
	// HistoryAge and HistoryBytes bound the history from which a watch can start. The leader's values apply to all
	// nodes. HistoryAge is at least 75 s. Defaults 5 min and 32 MiB.
	HistoryAge   time.Duration
	HistoryBytes int
	// TailEvents and TailBytes bound the history inside a snapshot. Defaults 200000 and 64 MiB.
	TailEvents int
	TailBytes  int
}

// retryPause is the unit of the short waits before a node retries.
const retryPause = 10 * time.Millisecond

// MinHistoryAge is the shortest history age allowed: a client that lost its watch may need that long to reconnect.
const MinHistoryAge = 75 * time.Second

// Validate returns one error that lists all missing or invalid fields.
func (c *Config) Validate() error {
	var errs []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	require(c.ID != "", "the node ID is required")
	require(c.Incarnation != "", "Incarnation is required")
	require(c.Transport != nil, "Transport is required")
	require(c.Listener != nil && c.Dial != nil, "Listener and Dial are required")
	hasStores := c.Logs != nil && c.Stable != nil && c.Snapshots != nil
	require(hasStores != (c.Dir != ""), "set either Dir, or all of Logs, Stable and Snapshots")
	require(c.Exit != nil, "Exit is required")
	require(c.Logger != nil, "Logger is required")
	require(len(c.Join) == 0 || c.JoinDial != nil, "Join requires JoinDial")
	if len(c.Initial) > 0 && len(c.Join) == 0 {
		_, present := c.Initial[c.ID]
		require(present, "node %q is not among the initial members", c.ID)
	}
	if lowest := lowestID(c.Initial); c.Seed != nil && lowest == "" {
		require(false, "restored data starts a new cluster, so the initial members are required")
	} else if c.Seed != nil && lowest != c.ID {
		require(false, "only %q forms the cluster, because it has the lowest ID, so %q cannot start from restored data", lowest, c.ID)
	}
	if c.Transport != nil {
		local := string(c.Transport.LocalAddr())
		require(local == c.ID, "the transport's local address %q must be the node ID %q", local, c.ID)
	}
	require(c.HistoryAge == 0 || c.HistoryAge >= MinHistoryAge, "history age %v is shorter than %v", c.HistoryAge, MinHistoryAge)
	require(c.ElectionTimeout == 0 || c.ElectionTimeout >= 5*time.Millisecond, "election timeout %v is too short", c.ElectionTimeout)
	return errors.Join(errs...)
}

// withDefaults fills in the tunables that were left at zero.
func (c Config) withDefaults() Config {
	setDefault(&c.ElectionTimeout, DefaultElectionTimeout)
	setDefault(&c.CommitTimeout, min(c.ElectionTimeout/2, 250*time.Millisecond))
	setDefault(&c.MaxAppendEntries, 64)
	setDefault(&c.MaxEntry, 256<<10)
	setDefault(&c.MaxCommand, 4<<20)
	setDefault(&c.MaxWaiting, 64<<20)
	setDefault(&c.MaxWaitingCommands, 16384)
	setDefault(&c.SnapshotBytes, 64<<20)
	setDefault(&c.TrailingBytes, 64<<20)
	setDefault(&c.HistoryAge, 5*time.Minute)
	setDefault(&c.HistoryBytes, 32<<20)
	setDefault(&c.TailEvents, 200_000)
	setDefault(&c.TailBytes, 64<<20)
	c.Meters = c.Meters.withDefaults()
	return c
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// raftConfig returns the configuration of the Raft library.
func (c *Config) raftConfig() *raft.Config {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(c.ID)
	config.HeartbeatTimeout = c.ElectionTimeout
	config.ElectionTimeout = c.ElectionTimeout
	config.LeaderLeaseTimeout = c.ElectionTimeout
	config.CommitTimeout = c.CommitTimeout
	config.MaxAppendEntries = c.MaxAppendEntries
	config.BatchApplyCh = true
	// Package snapshotter triggers snapshots by log size, so hashicorp/raft's entry count threshold must never be reached.
	config.SnapshotThreshold = 1 << 62
	config.TrailingLogs = vary.Constant[uint64](c.Simulation.Vary, "firstTrailing", 10_000, 1)
	config.ShutdownOnRemove = false
	config.NoLegacyTelemetry = true
	if config.Logger = c.Simulation.RaftLogger; config.Logger == nil {
		config.Logger = quietlog.Raft(c.Logger.Named("raft"))
	}
	return config
}

// Meters are callbacks that measure a node's work. Several goroutines call them on hot paths, so they must not block. Each may be nil.
type Meters struct {
	// Stored is called when entries have been stored in the log; took is how long it took to write and sync them.
	Stored func(entries int, took time.Duration)
	// Entry is called on the leader for each log entry, with the number of commands in it.
	Entry func(commands int)
	// Again is called when commands are resent in the same session because they got no result.
	Again func(commands int)
	// Snapshot is called when a local or received snapshot has been stored (err is nil), or could not be written.
	Snapshot func(err error)
}

// withDefaults replaces nil callbacks by ones that do nothing.
func (m Meters) withDefaults() Meters {
	if m.Stored == nil {
		m.Stored = func(int, time.Duration) {}
	}
	if m.Entry == nil {
		m.Entry = func(int) {}
	}
	if m.Again == nil {
		m.Again = func(int) {}
	}
	return m
}

// lowestID returns the lowest of the initial members' IDs, "" if there are none. The member with this ID forms the new cluster.
func lowestID(initial map[string]string) string {
	ids := slices.Sorted(maps.Keys(initial))
	if len(ids) == 0 {
		return ""
	}
	return ids[0]
}

// initialIDs returns the sorted IDs of the initial members.
func (c *Config) initialIDs() []string { return slices.Sorted(maps.Keys(c.Initial)) }
