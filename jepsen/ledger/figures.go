package ledger

import (
	"cmp"
	"slices"
)

// Names of figures. Durations are in seconds.
const (
	Overlapping    = "faults that overlapped others"
	PowerLosses    = "power losses of all nodes"
	KillsOfAll     = "kills of all nodes"
	LostWrites     = "acknowledged writes lost"
	FailoverKills  = "kills of the leader"
	FailoverMedian = "failover, median"
	FailoverWorst  = "failover, worst"
	RestartFailed  = "failed requests at the other nodes in a restart"
	RestartGap     = "longest gap at the other nodes in a restart"
	Restarts       = "graceful restarts"
	Heals          = "partitions levelled"
	HealWorst      = "all nodes level after healing, worst"
	Electors       = "electors"
	ElectorHours   = "hours of elections"
	Overlaps       = "times with two holders"
	HoldersLost    = "holders that lost their lease by a fault of a minority"
	HoldersCut     = "holders that lost their lease by faults of a majority"
	HolderHours    = "hours of electors without rivals, under faults and floods"
	FleetHosts     = "hosts of the largest fleet"
	FleetExpired   = "Leases of a fleet that expired while a majority ran"
	LockHandOvers  = "hand-overs of locks"
	LockOverlaps   = "commands that overlapped"
	BugsCaught     = "seeded bugs caught"
	BugsMissed     = "seeded bugs missed"
	CoreSeeds      = "seeds of the simulator, trials of the core" // consecutive, from the entry's Seed on
	MoveSeeds      = "seeds of the simulator, trials of the live move"
)

// labels holds the text that is displayed for a figure, where it differs from the name. Names are keys in ledger.jsonl and must not change.
var labels = map[string]string{
	HoldersLost: "Leases lost during request floods or faults of a minority of nodes", HoldersCut: "Leases lost during faults of a majority of nodes",
	Heals: "healed partitions", HealWorst: "longest catch-up time after a partition", FailoverWorst: "longest failover time", FailoverMedian: "median failover time",
	RestartGap: "longest wait for a response from the other nodes while one restarted", RestartFailed: "failed requests to the other nodes while one restarted",
	Overlaps: "times a Lease had two holders", HolderHours: "hours of testing that holders keep their Leases", ElectorHours: "hours of contested leader election",
	FleetExpired: "simulated hosts' Leases that expired while a majority of nodes was up", FleetHosts: "most simulated hosts in one run",
	LockOverlaps: "overlapping commands under one lock", LockHandOvers: "lock handovers", "hand-overs that were not clean": "lock handovers after a fault or a lost Lease",
	CoreSeeds: "simulated trials of Raft and the state machine", MoveSeeds: "simulated trials of the live migration",
}

// sum adds up a value over entries.
func sum(entries []Entry, value func(Entry) float64) (total float64) {
	for _, e := range entries {
		total += value(e)
	}
	return total
}

// having returns the entries that measured a figure.
func having(entries []Entry, figure string) []Entry {
	return where(entries, func(e Entry) bool { _, has := e.Figures[figure]; return has })
}

func where(entries []Entry, keep func(Entry) bool) []Entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return !keep(e) })
}

// total returns the sum of a figure.
func total(entries []Entry, figure string) float64 {
	return sum(entries, func(e Entry) float64 { return e.Figures[figure] })
}

// highest returns the largest value of a figure.
func highest(entries []Entry, figure string) (value float64) {
	for _, e := range entries {
		value = max(value, e.Figures[figure])
	}
	return value
}

// distinctSeeds counts the seeds of a figure such as CoreSeeds. A seed that ran twice counts once.
func distinctSeeds(entries []Entry, figure string) float64 {
	var count, next uint64
	for _, e := range slices.SortedFunc(slices.Values(entries), func(a, b Entry) int { return cmp.Compare(a.Seed, b.Seed) }) {
		if first, end := max(e.Seed, next), e.Seed+uint64(e.Figures[figure]); end > first {
			count, next = count+end-first, end
		}
	}
	return float64(count)
}
