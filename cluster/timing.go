package cluster

import (
	"time"

	"github.com/leasehold/leasehold/cluster/internal/vary"
)

// DefaultElectionTimeout is the default of Config.ElectionTimeout.
const DefaultElectionTimeout = 500 * time.Millisecond

// Timing holds the limits that decide how soon clients leave a faulty node. They depend on each other, so TimingOf derives all of them
// from the election timeout.
type Timing struct {
	// Call bounds one call to the leader, and one read round there.
	Call time.Duration
	// SlowCall is the time from which a call between nodes is slow. By default one retransmission of TCP (200 ms) exceeds it.
	SlowCall time.Duration
	// ReadyEvery is the pause between two read barriers with which a node checks that it reaches a majority.
	ReadyEvery time.Duration
	// ReadyFor is how long a node stays ready without contact with a majority. It outlasts a usual election.
	ReadyFor time.Duration
	// WatchFor is how long a node serves watches after its last barrier.
	WatchFor time.Duration

	// SlowSync is the time from which a write of the log is slow.
	SlowSync time.Duration
	// Stall is how long one fsync may take, or slow writes may last together, before the node gives up clients and leadership. A single
	// fsync has a margin of a fifth. Most of the waiting writes then still meet their deadline at the next leader.
	Stall time.Duration
	// YieldEvery is the least time between two hand-overs by one node because of its disk.
	YieldEvery time.Duration

	// QueueWait is how long a request waits for its user's share of a node before it is refused.
	QueueWait time.Duration

	// CheckEvery is the pause between two checks of a node by a balancer, and CheckTimeout bounds one check.
	CheckEvery   time.Duration
	CheckTimeout time.Duration
	// Drain is how long a balancer leaves connections with a node that is not ready while another one is.
	Drain time.Duration
	// Patience is how long a balancer lets a new connection wait for a ready node.
	Patience time.Duration
}

// TimingOf returns the limits for an election timeout. A timeout below the default, zero included, gives the default's limits: a fast
// network makes neither disks nor processors faster. The limits of a disk do not grow with the timeout, because the deadline of a write
// does not.
func TimingOf(electionTimeout time.Duration) Timing {
	unit := max(electionTimeout, DefaultElectionTimeout)
	return Timing{
		Call:       2 * unit,
		SlowCall:   3 * unit / 8,
		ReadyEvery: 2 * unit,
		ReadyFor:   3 * unit,
		WatchFor:   10 * unit,

		SlowSync:   DefaultElectionTimeout / 2,
		Stall:      2 * DefaultElectionTimeout,
		YieldEvery: 20 * unit,

		QueueWait: 2 * unit,

		CheckEvery:   unit / 2,
		CheckTimeout: 2 * unit,
		Drain:        3 * unit / 5,
		Patience:     6 * unit,
	}
}

// timing returns the limits of a node. A simulator may replace those that the node itself uses.
func (c *Config) timing() Timing {
	t := TimingOf(c.ElectionTimeout)
	for name, limit := range map[string]*time.Duration{
		"Call": &t.Call, "SlowCall": &t.SlowCall, "ReadyEvery": &t.ReadyEvery, "ReadyFor": &t.ReadyFor, "WatchFor": &t.WatchFor,
		"SlowSync": &t.SlowSync, "Stall": &t.Stall, "YieldEvery": &t.YieldEvery,
	} {
		*limit = vary.Constant(c.Simulation.Vary, name, *limit, *limit/4)
	}
	t.Stall = max(t.Stall, t.SlowSync) // or avoidSlowDisk would stop looking at a disk that still counts as slow
	return t
}
