package jepsen

import "time"

// Bug is a bug that can be seeded into an instrumented server. If the harness does not find it, a run without findings proves nothing.
type Bug struct {
	Name  string // value of BugVariable that selects it
	Means string // what the server then does wrong
	// Guarantees are the expected ones: at least one of them must be reported as broken.
	Guarantees []string
	Workloads  []string
	Protocol   string // "" means that of the base spec
	Nemesis    []string
	Pairs      []string
	// Hides are faults under which the bug must not be found. This shows that the faults in Nemesis are needed to find it.
	Hides    []string
	Flags    []string
	Interval time.Duration // average duration of a fault; 0 means 2 s
	Calm     time.Duration // before the first fault
	Duration time.Duration // of a run; 0 means trialLength, or four times that for a slow bug
	Rate     float64       // 0 means that of the base spec
	// Slow bugs need luck: the self-test includes them only on request, and their runs are longer. Within bounds all runs of one trial.
	Slow   bool
	Within time.Duration
}

// Bugs returns all bugs that can be seeded.
func Bugs() []Bug {
	const fast, slow = 30 * time.Second, 10 * time.Minute
	return []Bug{
		{Name: "read-local", Means: "get and list requests are served from the node's local state without asking the leader",
			Guarantees: []string{"O5", "O7", "L1", "D3"}, Workloads: []string{"register", "list"}, Nemesis: []string{"partition-one"}, Within: fast},
		{Name: "read-verifyleader", Means: "a read confirms leadership with raft's VerifyLeader, which can count responses to heartbeats that were sent before the read began",
			Guarantees: []string{"O5", "O7", "L1", "D3"}, Workloads: []string{"register", "list"}, Pairs: []string{"delay-leader+transfer"}, Interval: time.Second, Within: fast},
		{Name: "read-before-noop", Means: "a new leader serves reads before it has applied an entry of its own term",
			Guarantees: []string{"O5", "O7", "L1", "V3", "V4", "D3"}, Workloads: []string{"register"}, Nemesis: []string{"kill-leader", "transfer"}, Slow: true, Within: slow},
		{Name: "applied-index", Means: "a follower serves a read without waiting for its state machine to apply the queued entries",
			Guarantees: []string{"O5", "L1", "L3"}, Workloads: []string{"list", "register"}, Within: fast},
		{Name: "ack-early", Means: "a write is acknowledged before a majority has it",
			Guarantees: []string{"D1", "O5", "V2", "W11", "A1", "O1", "O2"}, Workloads: []string{"register"}, Nemesis: []string{"kill-all", "kill-leader"}, Within: fast},
		{Name: "nosync", Means: "the log is not synced to the disk",
			Guarantees: []string{"D1", "V2", "D2", "W11"}, Workloads: []string{"register"}, Nemesis: []string{"power-loss-all"}, Hides: []string{"kill-all"}, Within: fast},
		{Name: "double-apply", Means: "a node resends a forwarded write whose outcome is unknown, so the write can be applied twice",
			Guarantees: []string{"A1", "A2", "V2"}, Workloads: []string{"generate", "append"}, Nemesis: []string{"kill-leader", "reset"}, Within: fast},
		{Name: "retry-after", Means: "a write with an unknown outcome is reported as safe to retry",
			Guarantees: []string{"A2", "A3"}, Workloads: []string{"generate"}, Nemesis: []string{"pause-followers"}, Interval: 3 * time.Second, Within: fast},
		{Name: "watch-drop", Means: "a watch drops events when its reader is slow",
			Guarantees: []string{"W3", "W10"}, Workloads: []string{"watch"}, Duration: 16 * time.Second, Within: fast},
		{Name: "watch-dup-on-resume", Means: "a resumed watch sends its first event again",
			Guarantees: []string{"W1", "W2", "W6"}, Workloads: []string{"watch"}, Within: fast},
		{Name: "watch-future-old", Means: "a watch that starts at a future revision sends events from before that revision",
			Guarantees: []string{"W9"}, Workloads: []string{"watch"}, Within: fast},
		{Name: "watch-gap-after-snapshot", Means: "a node restored from a snapshot skips events in resumed watches instead of responding with 410 Gone",
			Guarantees: []string{"W3", "W6"}, Workloads: []string{"watch"}, Nemesis: []string{"kill-one"}, Flags: littleLog(), Interval: 8 * time.Second, Calm: 500 * time.Millisecond, Duration: 11 * time.Second, Within: fast},
		{Name: "bookmark-ahead", Means: "a watch bookmark reports a revision that is committed but not yet applied",
			Guarantees: []string{"W7"}, Workloads: []string{"watch"}, Within: fast},
		{Name: "progress-ahead", Means: "the etcd port sends a progress notification for a revision before it has sent all events up to that revision",
			Guarantees: []string{"W7"}, Workloads: []string{"watch"}, Protocol: protocolEtcd, Within: fast},
		{Name: "list-torn", Means: "the pages of one list come from different snapshots",
			Guarantees: []string{"L5"}, Workloads: []string{"list"}, Within: fast},
		{Name: "rv-reuse", Means: "snapshots omit the revision counter, so revisions are reused after a restart",
			Guarantees: []string{"V2", "V3", "V4", "D1", "D4"}, Workloads: []string{"register"}, Nemesis: []string{"kill-all"}, Flags: littleLog(), Interval: 1500 * time.Millisecond, Calm: 2500 * time.Millisecond, Duration: 7 * time.Second, Within: fast},
		{Name: "fsm-clock", Means: "the state machine reads the node's local clock",
			Guarantees: []string{"D4", "V2"}, Workloads: []string{"register"}, Within: fast},
		{Name: "elect-newest", Means: "the LeaseCandidate with the highest versions is elected instead of the lowest",
			Guarantees: []string{"C2"}, Workloads: []string{"coordinated"}, Slow: true, Within: slow},
		{Name: "elect-unasked", Means: "a candidate is elected without a ping to check that it is running",
			Guarantees: []string{"C2", "C3", "C4"}, Workloads: []string{"coordinated"}, Slow: true, Within: slow,
			Duration: 90 * time.Second}, // long enough for a candidate to crash
	}
}

// BugVariable is the environment variable that selects the seeded bug of an instrumented server.
const BugVariable = "LEASEHOLD_SEEDED_BUG"

// littleLog returns flags with which nodes take snapshots often, and keep little log after them.
func littleLog() []string { return []string{"--snapshot-bytes=65536", "--trailing-bytes=4096"} }
