package cluster

import (
	"time"

	"github.com/leasehold/leasehold/cluster/internal/vary"
)

// DefaultElectionTimeout is the default of Config.ElectionTimeout.
const DefaultElectionTimeout = 500 * time.Millisecond

// Timing has the timeouts that determine how soon clients move away from a faulty node. They depend on each other, so TimingOf derives all
// of them from the election timeout.
type Timing struct {
	// Call is the timeout of one RPC to the leader, and of the quorum check that the leader makes before it returns a read index.
	Call time.Duration
	// SlowCall is the duration above which an RPC between nodes counts as slow. By default it is just below TCP's retransmission timeout (200 ms), so
	// that an RPC that loses a packet counts as slow.
	SlowCall time.Duration
	// ReadyEvery is the time between a node's readiness checks. Each check is a read barrier, which succeeds only if a majority is reachable.
	ReadyEvery time.Duration
	// ReadyFor is how long a node stays ready without contact with a majority. It is longer than a typical election, so that nodes stay ready during one.
	ReadyFor time.Duration
	// WatchFor is how long a node serves watches after its last successful read barrier.
	WatchFor time.Duration

	// SlowSync is the duration above which a log write counts as slow.
	SlowSync time.Duration
	// Stall is the limit for the total duration of recent slow log writes. Beyond it, the node reports not ready and transfers leadership, provided
	// that a majority of the voters have faster disks. A single fsync counts as hung after 1.2*Stall.
	//
	// Stall is short enough that the next leader can still complete most waiting client requests before their deadline.
	Stall time.Duration
	// YieldEvery is the minimum time between leadership transfers that one node starts because its disk is slow.
	YieldEvery time.Duration

	// QueueWait is how long a client request may wait in the API's fair queuing before it is rejected.
	QueueWait time.Duration

	// CheckEvery is the time between a load balancer's health checks of a node, and CheckTimeout bounds one check.
	CheckEvery   time.Duration
	CheckTimeout time.Duration
	// Drain is how long a load balancer waits before it closes its connections to an unready node, provided that another node is ready.
	Drain time.Duration
	// Patience is how long a load balancer lets a new connection wait for a ready node.
	Patience time.Duration
}

// TimingOf derives the timeouts from an election timeout. Values below the default, including zero, count as the default, because a fast network
// does not speed up disks or CPUs. SlowSync and Stall are constant, because the deadline of a write does not depend on the election timeout.
func TimingOf(electionTimeout time.Duration) Timing {
	baseTimeout := max(electionTimeout, DefaultElectionTimeout)
	return Timing{
		Call:       2 * baseTimeout,
		SlowCall:   3 * baseTimeout / 8,
		ReadyEvery: 2 * baseTimeout,
		ReadyFor:   3 * baseTimeout,
		WatchFor:   10 * baseTimeout,

		SlowSync:   DefaultElectionTimeout / 2,
		Stall:      2 * DefaultElectionTimeout,
		YieldEvery: 20 * baseTimeout,

		QueueWait: 2 * baseTimeout,

		CheckEvery:   baseTimeout / 2,
		CheckTimeout: 2 * baseTimeout,
		Drain:        3 * baseTimeout / 5,
		Patience:     6 * baseTimeout,
	}
}

// timing returns the node's timeouts, with any overrides from Simulation.Vary.
func (c *Config) timing() Timing {
	t := TimingOf(c.ElectionTimeout)
	for name, limit := range map[string]*time.Duration{
		"Call": &t.Call, "SlowCall": &t.SlowCall, "ReadyEvery": &t.ReadyEvery, "ReadyFor": &t.ReadyFor, "WatchFor": &t.WatchFor,
		"SlowSync": &t.SlowSync, "Stall": &t.Stall, "YieldEvery": &t.YieldEvery,
	} {
		*limit = vary.Constant(c.Simulation.Vary, name, *limit, *limit/4)
	}
	// Stall must be at least SlowSync. Otherwise avoidSlowDisk could mark the disk as slow and never check it again.
	t.Stall = max(t.Stall, t.SlowSync)
	return t
}
