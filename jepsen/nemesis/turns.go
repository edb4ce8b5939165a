package nemesis

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// The sets of the kinds that come in turns.
const (
	oneNodeSet  = "one-node"
	floodSet    = "flood"
	allNodesSet = "all-nodes"
	dnsSet      = "dns"
)

// restartedInTurn is the kind that names all nodes, but strikes one at a time.
const restartedInTurn = "all-restarted"

// Turns returns the kinds that come one at a time: each fault of one node, of all nodes and of DNS, and each flood of another user.
// Kinds has none of them.
func Turns() []Kind { return slices.Clone(turns) }

// turns has the floods last, because a store may be slow for long after them.
var turns = slices.Concat(
	inBothRoles(Kind{Name: "killed", Family: Killing,
		Does:  "is killed with SIGKILL, and restarted later.",
		start: kill, effect: silent}),
	inBothRoles(Kind{Name: "restarted", Family: Killing, Longest: 12 * time.Second,
		Does: "is restarted gracefully.",
		run:  restartOne}),
	inBothRoles(Kind{Name: "frozen", Family: Pausing,
		Does:  "is paused with SIGSTOP. Its kernel still accepts connections.",
		start: pause, effect: silent}),
	inBothRoles(Kind{Name: "unplugged", Family: Partitioning,
		Does:  "is disconnected from the network: all its peer and client packets are dropped.",
		start: unplug, effect: firstOf(disturbance, dropped)}),
	inBothRoles(Kind{Name: "isolated", Family: Partitioning,
		Does:  "is partitioned from the other nodes; clients still reach it.",
		start: cutOff, effect: firstOf(disturbance, dropped)}),
	inBothRoles(Kind{Name: "deaf", Family: Partitioning, Needs: []Capability{CanLoseTrafficOneWay},
		Does:  "can send packets to the other nodes, but receives none from them.",
		start: oneWay, draw: func(_ *rand.Rand, c *Choice) { c.Inward = true }, effect: firstOf(disturbance, dropped)}),
	inBothRoles(Kind{Name: "unheard", Family: Partitioning, Needs: []Capability{CanLoseTrafficOneWay},
		Does:  "receives packets from the other nodes, but cannot send any to them.",
		start: oneWay, effect: firstOf(disturbance, dropped)}),
	[]Kind{{Name: "follower-cut-from-leader", Family: Partitioning, Nodes: 3,
		Does:    "A follower and the leader cannot reach each other; all other links work.",
		targets: aFollower, start: cutFromLeader, effect: firstOf(disturbance, dropped)}},
	inBothRoles(Kind{Name: "lossy", Family: Packets, Needs: []Capability{CanLosePackets},
		Does:  "loses 10 to 30 % of its peer and client packets. --packet-loss overrides the percentage.",
		start: losePackets, draw: func(r *rand.Rand, c *Choice) { c.Loss = float64(10+r.IntN(21)) / 100 }, effect: dropped}),
	inBothRoles(Kind{Name: "slow-disk", Family: Disks, Needs: []Capability{CanStallDisk},
		Does:  "gets a slow disk (600 to 800 ms per fsync), which stays slow if leadership changes.",
		start: slowDisk, draw: func(r *rand.Rand, c *Choice) { c.Delay = within(r, 600*time.Millisecond, 800*time.Millisecond) }, effect: delayed}),
	inBothRoles(Kind{Name: "hung-disk", Family: Disks, Needs: []Capability{CanStallDisk},
		Does:  "hangs in each fsync. If the node exits, it is restarted on the same disk.",
		start: hangDisk, effect: firstOf(diskTrouble, delayed)}),
	[]Kind{
		{Name: "leader-killed-without-dns", Family: Killing, set: dnsSet, Nodes: 3, Needs: []Capability{CanFailDNS},
			Does:    "DNS stops responding to the proxy and the nodes, and then the leader is killed.",
			targets: theBusyLeader, start: killWithoutDNS, stop: restoreDNS, effect: queriesDropped},
		{Name: restartedInTurn, Family: Killing, set: allNodesSet, Nodes: 3,
			Does:    "The nodes are restarted gracefully, each as soon as the previous one is ready.",
			targets: allNodes, run: restartEach, effect: restarted},
		{Name: "all-killed", Family: Killing, set: allNodesSet, Longest: 5 * time.Second,
			Does:    "All nodes are killed at once, and restarted. Clients may lose their Leases, but must acquire them again.",
			targets: allNodes, start: kill, effect: silent},
		{Name: "flood-lists", Family: Load, run: flood,
			Does: "A separate, noisy user repeatedly lists 5,000 Leases of 1 kB from 200 goroutines."},
		{Name: "flood-small-writes", Family: Load, run: flood,
			Does: "A separate, noisy user renews small Leases from 500 goroutines."},
		{Name: "flood-watches", Family: Load, Nodes: 3, Shortest: 30 * time.Second, targets: aFollower, run: floodAndRestart,
			Does: "A separate, noisy user opens 300 watches a second over HTTP/1.1, and closes none. Halfway through, a follower restarts, which forces its clients to reconnect."},
		{Name: "flood-large-writes", Family: Load, run: flood,
			Does: "A separate, noisy user renews Leases of 200 kB from 500 goroutines."},
		{Name: "flood-creates", Family: Load, run: flood,
			Does: "A separate, noisy user keeps creating Leases of 200 kB, up to a total of --flood-bytes."},
	},
)

// inBothRoles returns a kind once for the leader and once for a follower. Its Does lacks the subject.
func inBothRoles(k Kind) []Kind {
	k.Nodes = 3
	leader, follower := k, k
	leader.Name, leader.Does, leader.targets = "leader-"+k.Name, "The leader "+k.Does, theBusyLeader
	follower.Name, follower.Does, follower.targets = "follower-"+k.Name, "A follower "+k.Does, aFollower
	return []Kind{leader, follower}
}

// Set returns the name that selects a kind of Turns together with its like.
func (k Kind) Set() string {
	if k.Family == Load {
		return floodSet
	}
	return cmp.Or(k.set, oneNodeSet)
}

// SelectTurns returns the named kinds in the order of Turns. A name is that of a kind or a set, that of a kind without its role, or "all".
func SelectTurns(names ...string) ([]Kind, error) {
	matches := func(k Kind, name string) bool {
		return slices.Contains([]string{k.Name, k.Set(), "all"}, name) || k.Name == "leader-"+name || k.Name == "follower-"+name
	}
	for _, name := range names {
		if !slices.ContainsFunc(turns, func(k Kind) bool { return matches(k, name) }) {
			return nil, fmt.Errorf("unknown fault or fault set %q for --workload holders", name)
		}
	}
	return slices.DeleteFunc(Turns(), func(k Kind) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return matches(k, name) })
	}), nil
}

// PlanTurns makes a schedule in which the named kinds of Turns come one at a time, each for o.Interval. It has one pass over all of them,
// and further passes until o.Duration is over. Kinds that are not possible are treated as by Plan.
func PlanTurns(seed uint64, names []string, o Options) (Schedule, error) {
	selected, err := SelectTurns(names...)
	if err != nil {
		return Schedule{}, err
	}
	if o.Nodes < 1 || o.Interval <= 0 {
		return Schedule{}, fmt.Errorf("cannot plan faults: the number of nodes (%d) and the fault duration (%s) must both be positive", o.Nodes, o.Interval)
	}
	s := Schedule{Seed: seed, Nodes: o.Nodes, Duration: Span(o.Duration)}
	kinds := slices.DeleteFunc(selected, func(k Kind) bool {
		reason := k.unfit(o)
		if reason != nil {
			s.Omitted = append(s.Omitted, Omission{k.Name, reason.Error()})
		}
		return reason != nil
	})
	if s.Pass = len(kinds); s.Pass == 0 && len(s.Omitted) > 0 {
		return s, s.unsupported()
	}
	for i, at := 0, Span(0); s.Pass > 0 && (i < s.Pass || at < s.Duration); i++ {
		k := kinds[i%s.Pass]
		name := fmt.Sprintf("%s-%d", k.Name, i/s.Pass+1)
		lasts := max(o.Interval, k.Shortest)
		if k.Longest > 0 {
			lasts = min(lasts, k.Longest)
		}
		choice := stream{}.choose(source(seed, name), seed, k, o.Nodes)
		if choice.Loss > 0 && o.Loss > 0 {
			choice.Loss = o.Loss
		}
		s.Entries = append(s.Entries, Entry{Index: i, Name: name, Kind: k.Name, At: at, For: Span(lasts), Choice: choice})
		at += Span(lasts)
	}
	return s, nil
}

// PassTime returns how long the faults of the first pass last, without the recovery between them.
func (s Schedule) PassTime() (sum time.Duration) {
	for _, e := range s.Entries {
		if e.Index < s.Pass {
			sum += time.Duration(e.For)
		}
	}
	return sum
}
