package sim

import (
	"cmp"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cluster"
)

const ms = time.Millisecond

// trialPlan holds what a seed draws first. Its fields are exported for the trace.
type trialPlan struct {
	Seed                   uint64
	Nodes, Joins, Removals int
	Files                  bool // the stores are the product's, in a directory
	Restored               bool // the cluster starts from a backup
	Early                  bool // faults begin before the cluster has formed
	Churning               bool // see churn
	Grown                  bool // the cluster starts with one node

	Accidents []accident // each has a round of its own
	Outages   float64    // share of the rounds after which a minority stays down

	Rounds     int           // of faults and healing
	Round      time.Duration // of the faults of one round
	Faults     []fault
	FaultEvery time.Duration // on average, as the next
	CallEvery  time.Duration // of all clients together
	Downtime   time.Duration // longest pause before a restart
	Link, Sync time.Duration
	Snapshot   time.Duration // longest time for which a snapshot is written, during faults

	Varied, Least           float64 // share of the internal constants that are replaced; share of those that get their least value
	Slow, Lossy, Disruptive float64 // shares of the sites
}

func newTrialPlan(seed uint64, nodes int, r *rand.Rand) trialPlan {
	p := trialPlan{
		Seed: seed, Nodes: cmp.Or(nodes, pick(r, 3, 3, 3, 3, 3, 5)),
		Files: r.IntN(5) == 0, Restored: r.IntN(3) == 0, Early: r.IntN(2) == 0,
		Rounds:     pick(r, 1, 1, 2, 4),
		FaultEvery: spread(r.Float64(), 400*ms, 4*time.Second),
		CallEvery:  spread(r.Float64(), 15*ms, 120*ms),
		Downtime:   pick(r, 50*ms, 500*ms, 2*time.Second),
		Link:       spread(r.Float64(), ms/10, 8*ms),
		Sync:       spread(r.Float64(), ms/2, 15*ms),
		Snapshot:   pick(r, ms, 100*ms, 400*ms, 1500*ms),
		Varied:     pick(r, 0.4, 0.8, 1, 1), Least: pick(r, 0.3, 0.6, 0.9),
		Slow: pick(r, 0, 0.05, 0.15, 0.3), Lossy: pick(r, 0, 0.3, 0.6), Disruptive: pick(r, 0, 0.03, 0.1),
	}
	p.Round = spread(r.Float64(), 2*time.Second, 8*time.Second) / time.Duration(p.Rounds)
	for range 1 + r.IntN(4) {
		p.Faults = append(p.Faults, pick(r, trialFaults...))
	}
	if r.IntN(4) == 0 {
		p.Joins, p.Removals = r.IntN(3), r.IntN(3)
		p.Outages = 0.5
	}
	return p
}

// churn narrows a plan and its limits to a busy cluster that keeps almost no log, on slow and lossy links. Independent draws
// seldom give all that at once, and only then does replication keep meeting compactions and snapshots.
func (p *trialPlan) churn(limits *cluster.Config, r *rand.Rand) {
	p.Churning, p.Early, p.Lossy, p.Disruptive = true, false, pick(r, 0.3, 0.8), p.Disruptive/3
	p.Slow = min(p.Slow, 0.05)
	p.CallEvery, p.Link = spread(r.Float64(), 10*ms, 60*ms), spread(r.Float64(), 2*ms, 15*ms)
	p.Snapshot = pick(r, 30*ms, 150*ms, 600*ms)
	p.Faults, p.FaultEvery = append(p.Faults, isolation, isolation), spread(r.Float64(), 500*ms, 2*time.Second)
	limits.SnapshotBytes, limits.TrailingBytes, limits.MaxAppendEntries = pick[int64](r, 1, 200, 600), 1, 0
	limits.ElectionTimeout, limits.CommitTimeout = 200*ms, 0
}

// addAccidents replaces the rounds of a plan by accidents. Those take longer, so the other faults and the clients become sparser.
func (p *trialPlan) addAccidents(limits *cluster.Config, r *rand.Rand) {
	p.Rounds, p.Joins, p.Removals, p.Early, p.Files = 0, 0, 0, false, p.Files && r.IntN(2) == 0
	p.Round, p.CallEvery = spread(r.Float64(), 500*ms, 3*time.Second), spread(r.Float64(), 60*ms, 300*ms)
	p.Lossy, p.Disruptive, p.Outages = p.Lossy/2, p.Disruptive/2, pick(r, 0, 0.6, 1, 1)
	limits.SnapshotBytes = pick(r, 0, 2<<10, limits.SnapshotBytes)
	if p.Grown = r.IntN(3) == 0; p.Grown {
		p.Accidents = []accident{growth}
	}
	kinds := []accident{pick(r, accidents...), pick(r, accidents...), replacement}
	for range 1 + r.IntN(4) {
		p.Accidents = append(p.Accidents, pick(r, kinds...))
	}
	if r.IntN(5) > 1 {
		return
	}
	last := pick(r, finalAccidents...)
	p.Accidents[len(p.Accidents)-1] = last
	if last == slowDisks || last == narrowCatchUp { // what the product promises for slow hardware holds for its defaults
		p.Varied, p.Files, *limits = 0, false, cluster.Config{ElectionTimeout: cluster.DefaultElectionTimeout}
		if r.IntN(2) == 0 {
			limits.SnapshotBytes, limits.TrailingBytes = 1<<20, 1
		}
	}
}

// drawLimits draws the limits of cluster.Config. Zero is the default.
func drawLimits(r *rand.Rand) cluster.Config {
	election := pick(r, 200*ms, 300*ms, 500*ms)
	return cluster.Config{
		ElectionTimeout: election, CommitTimeout: pick(r, 0, 0, election/5),
		MaxAppendEntries: pick(r, 0, 0, 1, 3), MaxEntry: pick(r, 0, 0, 1, 300), MaxCommand: pick(r, 0, 0, 300),
		MaxWaiting: pick(r, 0, 0, 400), MaxWaitingCommands: pick(r, 0, 0, 3),
		SnapshotBytes: pick[int64](r, 0, 1, 200, 200, 600, 2<<10), TrailingBytes: pick[int64](r, 0, 1, 1, 1, 1, 500),
		HistoryAge: pick(r, 0, cluster.MinHistoryAge), HistoryBytes: pick(r, 0, 1<<10, 8<<10),
		TailEvents: pick(r, 0, 1, 8), TailBytes: pick(r, 0, 1<<10),
	}
}

// maxSegment keeps the crash images cheap.
const maxSegment = 16 << 10

// constant draws an internal constant of the product. Its least value is the likeliest, because that reaches most states.
func (p *trialPlan) constant(name string, value, least int64) int64 {
	if name == "SegmentBytes" {
		value = maxSegment / 2
	}
	switch r := p.randFor(name); {
	case p.Churning && (strings.HasSuffix(name, "Trailing") || name == "snapshotEvery"):
		return least
	case p.Varied == 0 && strings.HasSuffix(name, "Trailing"): // or no short trial would need a snapshot
		return least
	case p.Churning && name == "maxAppendBytes":
		return value
	case r.Float64() >= p.Varied:
		return value
	case r.Float64() < p.Least:
		return least
	default:
		return spread(r.Float64(), least, 2*value)
	}
}

// randFor returns random numbers that depend on the seed and a name alone, and so not on the order of the callers.
func (p *trialPlan) randFor(name string) *rand.Rand {
	return rand.New(rand.NewPCG(next(p.Seed), next(uint64(crc32.ChecksumIEEE([]byte(name))))))
}

// spread maps a number from 0 to 1 to a range, evenly by the logarithm.
func spread[T ~int64](unit float64, from, to T) T {
	return T(math.Round(float64(from) * math.Pow(float64(to)/float64(from), unit)))
}
