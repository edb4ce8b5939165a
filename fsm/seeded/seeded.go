//go:build !jepsenbugs

// Package seeded holds the faults that the chaos harness must be able to find. Each is one branch in fsm, cluster or
// httpapi that breaks one guarantee, in a way in which servers like this one are known to fail.
//
// Without the build tag jepsenbugs the faults are constants and false. The compiler then drops the branches, and the
// binary contains nothing of them (cmd/leasehold has a test of that). With the tag, the environment chooses the faults:
// see instrumented.go. A fault is meant to be in all nodes of a cluster, unless its comment says otherwise.
package seeded

// Instrumented reports whether this binary was built for the harness.
const Instrumented = false

const (
	// ReadLocal: a get or a list reads this node's state without a read barrier. It misses changes that were
	// acknowledged elsewhere.
	ReadLocal = false
	// ReadVerifyLeader: a read round trusts raft.VerifyLeader, which also counts answers to requests sent before the
	// read. A leader that was paused or cut off during an election returns old state.
	ReadVerifyLeader = false
	// ReadBeforeNoop: a leader answers reads before an entry of its own term is committed. The last changes that its
	// predecessor acknowledged are in its log, but it does not know yet that they are committed.
	ReadBeforeNoop = false
	// AppliedIndex: a read waits for raft.AppliedIndex, which advances as soon as an entry is handed to the machine.
	// The read misses entries that the machine has yet to apply. The fault also slows the machine down.
	AppliedIndex = false
	// AckEarly: a write is acknowledged when the leader has begun to replicate it. It is lost if the leader dies first.
	AckEarly = false
	// NoSync: the log is written but not synced. A power loss takes acknowledged writes, a kill takes none.
	NoSync = false
	// DoubleApply: a node repeats a proposal that is not answered at once, and the machine does not look for an earlier
	// copy. One request is applied twice.
	DoubleApply = false
	// RetryAfter: an unknown outcome is answered by 503 with Retry-After. Clients then repeat the write.
	RetryAfter = false
	// WatchDrop: a watch that has fallen behind skips the oldest events and continues.
	WatchDrop = false
	// WatchDupOnResume: a watch from a resourceVersion repeats the event of that very version.
	WatchDupOnResume = false
	// WatchFutureOld: a watch from a resourceVersion that this node has not reached sends events from before that
	// version.
	WatchFutureOld = false
	// WatchGapAfterSnapshot: a watch from a resourceVersion that the node lacks since it installed a snapshot begins
	// after the gap instead of ending with 410. (Snapshots carry no history with this fault, so there nearly always is
	// a gap.)
	WatchGapAfterSnapshot = false
	// BookmarkAhead: a bookmark names a resourceVersion that the node has not reached yet.
	BookmarkAhead = false
	// ProgressAhead: the etcd port tells a watch of a revision before it sends the events up to there.
	ProgressAhead = false
	// ListTorn: the later pages of a list show the newest state, with the resourceVersion of the first page.
	ListTorn = false
	// RVReuse: restoring a snapshot does not restore the revision, which starts at the beginning again.
	RVReuse = false
	// FSMClock: the result of an entry depends on the clock of the node that applies it. Replicas differ.
	FSMClock = false
	// ElectNewest: the candidate with the highest versions gets a Lease, not the one with the lowest.
	ElectNewest = false
	// ElectUnasked: a candidate gets a Lease without having answered a ping.
	ElectUnasked = false
	// MoveUngatedWrite: a relayed write does not compare the gate. A node that lags writes to the main etcd after the cut, and the
	// write is lost.
	MoveUngatedWrite = false
	// MoveUngatedRead: a relayed read does not compare the gate. A node that lags reads old Leases after the cut.
	MoveUngatedRead = false
	// MoveNoClaim: a write on the way back needs only a closed gate. A late one of a former attempt overwrites newer Leases.
	MoveNoClaim = false
	// MoveWatchGap: a watch continues after the cut although it lacks the main etcd's last changes.
	MoveWatchGap = false
)
