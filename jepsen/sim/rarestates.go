package sim

import (
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/fsm"
)

// rareState is a state that trials must reach now and then, or they would not test the code for it. The states are only
// counted: no fault and no check depends on them.
type rareState string

const (
	installOverConflict rareState = "snapshot installed over a conflicting log"
	conflictAtEnd       rareState = "snapshot installed over a conflicting log that ends at its index"
	installBehind       rareState = "snapshot sent to a node that is ahead of it"
	installOfBackup     rareState = "snapshot of a backup installed"
	snapshotOvertaken   rareState = "snapshot overtaken by a later one"
	snapshotTwice       rareState = "snapshot stored twice"
	appendCovered       rareState = "append of entries that a snapshot covers"
	compactedUnderRead  rareState = "compaction during replication"
	suffixReplaced      rareState = "conflicting entries replaced"
	commandRepeated     rareState = "command repeated in the log"
	crashUnformed       rareState = "crash during cluster bootstrap"
	crashUnwritten      rareState = "leader crashed while writing its log"
	crashUnsynced       rareState = "power loss before a log segment was synced"
	memberJoined        rareState = "member joined"
	memberRemoved       rareState = "member removed"
	allRestarted        rareState = "rolling restart completed"
	slowLeaderYielded   rareState = "leader with a slow disk transferred leadership"
	lossyLeaderReplaced rareState = "followers replaced a leader to which they had slow connections"
	replicasCompared    rareState = "replicas compared"
	watchExpired        rareState = "watch expired"
	minorityAbsent      rareState = "majority served while a minority stayed down"
	revertSurvived      rareState = "write survived although its leader had lost it and a follower lagged"
	formerReturned      rareState = "replaced member restarted with its old data directory"
	loserOutlivedWinner rareState = "leader failed while the loser of its election was still a candidate"
	revokedClosed       rareState = "connections of a revoked peer closed"
	revokedJoin         rareState = "join of a revoked node rejected"
	revokedReturned     rareState = "revoked hosts returned after a recovery"
	formerServes        rareState = "old cluster served again, without knowing the recovered one"
	recoveryResumed     rareState = "recovered node resumed after a restart"
	recoveryYielded     rareState = "recovered node yielded to the old cluster after a restart"
	revisionRaised      rareState = "old cluster served above the tokens of a recovered node"
	leaderSignalled     rareState = "change of leader signalled during a read"
	reserveUsed         rareState = "object created in the reserved quota of a full store"
	quotaExceeded       rareState = "write rejected by the quota"
)

// dueWithin is the number of trials from which on a run must reach a state. Each is at least 15 times the mean distance
// between two that do, so chance fails fewer than one run in 100,000.
var dueWithin = map[rareState]int{
	installOverConflict: 1000, conflictAtEnd: 15_000, installBehind: 10_000, installOfBackup: 1000, snapshotOvertaken: 1000,
	snapshotTwice: 1000, appendCovered: 1000, compactedUnderRead: 5000, suffixReplaced: 1000, commandRepeated: 1000,
	crashUnformed: 1000, crashUnwritten: 1000, crashUnsynced: 1000, memberJoined: 1000, memberRemoved: 1000,
	allRestarted: 2000, replicasCompared: 1000, watchExpired: 1000, slowLeaderYielded: 2000, lossyLeaderReplaced: 15_000,
	minorityAbsent: 1000, formerReturned: 1000, growth: 1000, removal: 1000, replacement: 1000, relocation: 1000, emptied: 1000,
	cloneOfOne: 1000, cloneOfAll: 1000, secondCluster: 1000, contest: 1000, rollback: 1000, slowDisks: 1000, narrowCatchUp: 5000,
	rivalry: 1000, loserOutlivedWinner: 2000, recovery: 2000, drill: 2000, twoRelocated: 5000, twoRecoveries: 5000,
	leaderRevert: 2000, revertSurvived: 5000, revocation: 2000, revokedClosed: 2000, revokedJoin: 5000, revokedReturned: 5000,
	leaderSignalled: 1000, formerServes: 20_000, reserveUsed: 1000, quotaExceeded: 1000,
	stoppedRecovery: 1000, recoveryResumed: 10_000, recoveryYielded: 2000, revisionRaised: 2000,
}

// countTrials is 1 among the counts of a trial.
const countTrials = "trials"

func (r *Result) addReached(counts map[string]int) {
	due := dueWithin
	if counts[countMoves] > 0 {
		due = moveDueWithin
	} else if counts[countTrials] == 0 {
		return
	}
	if r.Reached == nil {
		r.Reached = make(map[string]int)
	}
	for state := range due {
		r.Reached[string(state)] += min(counts[string(state)], 1)
	}
}

// missed returns the states that were due and not reached.
func (r *Result) missed() (states []string) {
	for state, trials := range r.Reached {
		if trials == 0 && r.Bubbles >= max(dueWithin[rareState(state)], moveDueWithin[rareState(state)]) {
			states = append(states, state)
		}
	}
	slices.Sort(states)
	return states
}

// progress is what the calls of a process have shown of it.
type progress struct {
	last                    atomic.Pointer[raft.Log] // of its log
	applied, snapshot, read atomic.Uint64            // the last index of each
	term                    atomic.Uint64            // the last that it has stored
}

func (t *trial) reach(states ...rareState) {
	for _, state := range states {
		t.count(string(state))
	}
}

func (n *trialNode) reachIf(reached bool, state rareState) {
	if reached && !n.dead() {
		n.trial.reach(state)
	}
}

// statesOfInstall returns the states that a snapshot reaches if the node acknowledges it.
func (t *trial) statesOfInstall(to *trialNode, req *raft.InstallSnapshotRequest) (states []rareState) {
	if to == nil {
		return nil
	}
	if last := to.progress.last.Load(); last != nil && last.Index > to.progress.snapshot.Load() && t.oracle.overruled(last) {
		states = append(states, installOverConflict)
		if last.Index == req.LastLogIndex {
			states = append(states, conflictAtEnd)
		}
	}
	if to.progress.applied.Load() > req.LastLogIndex {
		states = append(states, installBehind)
	}
	if req.LastLogIndex == 1 && t.plan.Restored {
		states = append(states, installOfBackup)
	}
	return states
}

func (n *trialNode) reachBySnapshot(index uint64) {
	newest := n.progress.snapshot.Load()
	n.reachIf(index < newest, snapshotOvertaken)
	n.reachIf(index == newest, snapshotTwice)
	n.progress.snapshot.Store(max(index, newest))
}

func (n *trialNode) reachByAppend(to *trialNode, req *raft.AppendEntriesRequest) {
	n.reachIf(to != nil && req.PrevLogEntry < to.progress.snapshot.Load(), appendCovered)
}

func (n *trialNode) reachByRead(index uint64, entry *raft.Log, err error) {
	if err != nil {
		n.reachIf(index > 1 && n.progress.read.Swap(0) == index-1 && n.oracle.lastLeader() == n.id, compactedUnderRead)
		return
	}
	n.progress.read.Store(index)
	if n.progress.last.Load() == nil { // at its start Raft reads the last entry first
		n.progress.last.Store(new(*entry))
	}
}

func (n *trialNode) reachByStore(entries []*raft.Log) {
	last := n.progress.last.Swap(entries[len(entries)-1])
	n.reachIf(last != nil && entries[0].Index <= last.Index, suffixReplaced)
}

func (n *trialNode) reachByApply(entry *raft.Log) {
	if entry.Type != raft.LogCommand || n.oracle.lastLeader() != n.id {
		return
	}
	for command, rest, err := fsm.DecodeCommand(entry.Data[1:]); err == nil; command, rest, err = fsm.DecodeCommand(rest) {
		if command.Seq > 0 {
			index, _ := n.oracle.first(fact{what: "the entry of", name: string(command.Object)}, entry.Index)
			n.reachIf(index != entry.Index, commandRepeated)
		}
	}
}

func (t *trial) reachByCrash(n *trialNode, power bool) {
	if n == nil {
		return
	}
	leader := t.oracle.lastLeader()
	if t.move != nil {
		n.reachIf(leader == n.id, leaderCrashed(t.move.where.state()))
	}
	n.reachIf(leader == "", crashUnformed)
	n.reachIf(leader == n.id && len(n.unwritten) > 0, crashUnwritten)
	n.reachIf(power && n.appending.Load(), crashUnsynced)
}
