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

// Config is all that Open needs. Network, stores and logger are values in it, so that the same node runs over TLS and
// disks, in one process with its peers, and in a synctest bubble. Tunables that are zero take their defaults.
type Config struct {
	// ID names this node for good; a data directory belongs to one ID.
	ID string
	// Initial holds the members that form a new cluster, this one included: ID to the address of its peer port. Once a
	// data directory belongs to a cluster, Initial only supplies addresses.
	Initial map[string]string
	// Advertise is the host:port at which the other members reach this node's peer port. The node sends it to each of
	// them, and it may change between runs. If it is empty, the node sends none, and dials the members in Initial only
	// at the addresses there: an address that works for other nodes may not work for this one.
	Advertise string
	// Join holds addresses of members of a cluster. While its data directory is empty, this node asks there to become a
	// member, and Initial only supplies addresses. With JoinAsNonvoter it stays a non-voter until PromoteMember is
	// called for it.
	Join           []string
	JoinAsNonvoter bool
	// Version is this node's version of Leasehold. It only appears in messages, those of other nodes included.
	Version string
	// Leave, where it is set, is called when this node is about to be removed from the cluster: it returns when clients
	// have left, or ctx has ended.
	Leave func(ctx context.Context)
	// Answer answers the questions of other members' AskMembers. It may be nil.
	Answer func(ctx context.Context, question string) ([]byte, error)
	// Seed is the restored state with which a new cluster begins, nil for an empty one. Only the member that forms the
	// cluster may have it: the one with the lowest ID in Initial. Once the data directory belongs to a cluster, Seed is ignored.
	Seed *fsm.State
	// Incarnation is the random name of this node's data directory. A new directory gets a new name.
	Incarnation string

	// Transport carries Raft's own traffic. Its addresses are node IDs: LocalAddr must be ID. Open wraps it.
	Transport raft.Transport
	// Listener accepts, and Dial opens, the connections on which nodes call each other. Close closes Listener. Where
	// an accepted connection has a method PeerID() string, the caller must be that node.
	Listener net.Listener
	Dial     func(ctx context.Context, id string) (net.Conn, error)

	// JoinListener accepts, and JoinDial opens by address, the connections on which nodes ask to become members, or
	// whether they still are. Close closes JoinListener. Both may be nil. If a connection has a method PeerNames()
	// []string, the ID of the node at the other end must be one of these.
	JoinListener net.Listener
	JoinDial     func(ctx context.Context, address string) (net.Conn, error)

	// Revoked, unless nil, returns an error if one of the certificates that a peer has sent is revoked. The peer port of OpenDirectory
	// calls it for each new connection, and every few seconds for the open ones.
	Revoked func(chain []*x509.Certificate) error
	// AuditJoin, unless nil, is called on the member that a joining node has asked. Repeated rejections are rate limited.
	AuditJoin func(JoinAttempt)

	// Dir is the directory of the stores. If it is empty, Logs, Stable and Snapshots are the stores. Open wraps either
	// in its guards (see raftstore.Guard).
	Dir       string
	Logs      raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	// Release closes what was opened for this node besides the stores in Dir, such as its peer port. It is called last,
	// also when Open fails, and may be nil.
	Release func() error

	// Meters are called with measurements of the node's work.
	Meters Meters
	// Simulation is for a simulator alone.
	Simulation Simulation

	// Exit ends the process. The node calls it when it must not go on: a store fails, its state differs from
	// that of the other members, or it cannot join its cluster. In a test Exit may return; the goroutine that called it then ends.
	Exit   func(error)
	Logger hclog.Logger

	// ElectionTimeout is Raft's heartbeat, election and lease timeout alike: with heartbeats on the main loop a
	// shorter lease costs the leadership whenever two disks stall. Timing derives from it. Default 500 ms.
	ElectionTimeout time.Duration
	// CommitTimeout is how long a follower may go without news of the commit index if nothing else carries it.
	// Default 250 ms, at most half of ElectionTimeout.
	CommitTimeout time.Duration
	// MaxAppendEntries bounds the entries of one append call; 4 MiB bound their size. Default 64.
	MaxAppendEntries int
	// MaxEntry bounds the bytes of commands that a node sends to the leader as one group; a larger command gets a group
	// of its own. The leader gathers groups of up to four times as many bytes into one log entry. Default 256 KiB.
	MaxEntry int
	// MaxCommand is the size of the largest command that Propose accepts, in bytes. Default 4 MiB.
	MaxCommand int
	// MaxWaiting bounds the bytes, and MaxWaitingCommands the number, of proposals that wait on this node to be sent.
	// Beyond them Propose returns ErrOverloaded. Defaults 64 MiB and 16384.
	MaxWaiting         int
	MaxWaitingCommands int

	// SnapshotBytes is how many bytes of log are applied between two snapshots. Default 64 MiB.
	SnapshotBytes int64
	// TrailingBytes is how much of the log stays after a snapshot, for followers that were away. Default 64 MiB.
	TrailingBytes int64
	// HistoryAge and HistoryBytes bound the history from which a watch can start. The leader's values apply to all
	// nodes. HistoryAge is at least 75 s. Defaults 5 min and 32 MiB.
	HistoryAge   time.Duration
	HistoryBytes int
	// TailEvents and TailBytes bound the history inside a snapshot. Defaults 200000 and 64 MiB.
	TailEvents int
	TailBytes  int
}

// pause is the unit of the short waits before a node retries.
const pause = 10 * time.Millisecond

// MinHistoryAge is the shortest history age allowed: a client that lost its watch needs that long to come back.
const MinHistoryAge = 75 * time.Second

// Validate returns one error that lists everything that is missing or cannot work.
func (c *Config) Validate() error {
	var problems []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			problems = append(problems, fmt.Errorf(format, args...))
		}
	}
	require(c.ID != "", "no node ID")
	require(c.Incarnation != "", "no incarnation")
	require(c.Transport != nil, "no transport")
	require(c.Listener != nil && c.Dial != nil, "no listener or no dialer for calls between nodes")
	given := c.Logs != nil && c.Stable != nil && c.Snapshots != nil
	require(given != (c.Dir != ""), "either a directory for the stores or all three of them are needed")
	require(c.Exit != nil, "Exit is required")
	require(c.Logger != nil, "no logger")
	require(len(c.Join) == 0 || c.JoinDial != nil, "Join requires JoinDial")
	if len(c.Initial) > 0 && len(c.Join) == 0 {
		_, present := c.Initial[c.ID]
		require(present, "node %q is not among the initial members", c.ID)
	}
	if lowest := lowestID(c.Initial); c.Seed != nil && lowest == "" {
		require(false, "restored data starts a new cluster, so the initial members are required")
	} else if c.Seed != nil && lowest != c.ID {
		require(false, "only %q forms the cluster, so %q cannot start it from restored data", lowest, c.ID)
	}
	if c.Transport != nil {
		local := string(c.Transport.LocalAddr())
		require(local == c.ID, "transport calls itself %q, not by the node's ID %q", local, c.ID)
	}
	require(c.HistoryAge == 0 || c.HistoryAge >= MinHistoryAge, "history age %v is shorter than %v", c.HistoryAge, MinHistoryAge)
	require(c.ElectionTimeout == 0 || c.ElectionTimeout >= 5*time.Millisecond, "election timeout %v is too short", c.ElectionTimeout)
	return errors.Join(problems...)
}

// withDefaults fills in the tunables that were left at zero.
func (c Config) withDefaults() Config {
	fill(&c.ElectionTimeout, DefaultElectionTimeout)
	fill(&c.CommitTimeout, min(c.ElectionTimeout/2, 250*time.Millisecond))
	fill(&c.MaxAppendEntries, 64)
	fill(&c.MaxEntry, 256<<10)
	fill(&c.MaxCommand, 4<<20)
	fill(&c.MaxWaiting, 64<<20)
	fill(&c.MaxWaitingCommands, 16384)
	fill(&c.SnapshotBytes, 64<<20)
	fill(&c.TrailingBytes, 64<<20)
	fill(&c.HistoryAge, 5*time.Minute)
	fill(&c.HistoryBytes, 32<<20)
	fill(&c.TailEvents, 200_000)
	fill(&c.TailBytes, 64<<20)
	c.Meters = c.Meters.withDefaults()
	return c
}

func fill[T comparable](field *T, value T) {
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
	// Snapshots are taken by bytes, by package snapshotter; the library's own count must never be reached.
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
	// Entry is called on the leader for each entry, with how many commands it gathers.
	Entry func(commands int)
	// Again is called when commands are to be sent again, in the same session, because they got no result.
	Again func(commands int)
	// Snapshot is called when a snapshot, own or received, has been stored (err is nil) or could not be written.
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
