package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/trust"
	"github.com/leasehold/leasehold/fsm"
)

// revisionSession is the reserved node name of the session in which raiseRevision commits. See also package lineage.
const revisionSession = "\x02"

var errRaisingRevision = fmt.Errorf("raising the revision above the fencing tokens of a recovered or restored cluster that no longer serves%.0w", ErrUnavailable)

// revisionFloor returns the value for query.RevisionFloor. A forced recovery at another address may be a drill, which must not affect production.
func (n *Node) revisionFloor() uint64 {
	if n.peers.Yielded() == nil {
		return 0
	}
	if o := originOf(n.State()); o.Forced && o.evidenceOfRealRecovery(n.memberAddresses()...) == trust.NoEvidence {
		return 0
	}
	return n.State().Revision()
}

// exceedRevision makes this cluster's revision higher than floor, the last revision of a cluster that has yielded to it. It returns at once, and the
// node rejects requests until the attempt has ended. The other cluster's next probe repeats a failed attempt.
func (n *Node) exceedRevision(floor uint64) {
	if n.raft() == nil || n.peers.Replaced() != nil || n.peers.Yielded() != nil || !needsRaise(n.State(), floor) {
		return
	}
	n.revisionRaises.Add(1)
	n.tasks.Go(func() {
		defer n.revisionRaises.Add(-1)
		ctx, cancel := context.WithTimeout(n.ctx, probeTimeout)
		defer cancel()
		if _, err := n.retryMemberRequest(ctx, memberRequest{Op: memberRevision, Revision: floor}); err != nil {
			n.logger.Debug("failed to raise the revision", "error", err)
			return
		}
		_ = n.machine.WaitRevision(ctx, floor+1) // after a timeout, reads still wait for the leader's commit index
	})
}

// needsRaise is false during a migration from or to etcd, because etcd then assigns the revisions.
func needsRaise(state *fsm.State, floor uint64) bool {
	return state.Revision() <= floor && floor < maxRevision && state.Move().Phase == fsm.Own
}

// raiseRevision is exceedRevision on the leader. Like a recovery, it continues at the Unix time in microseconds, and makes watchers list again.
func (n *Node) raiseRevision(ctx context.Context, floor uint64) error {
	n.revisionRaises.Add(1) // each write in between would make the commands fail
	defer n.revisionRaises.Add(-1)
	for state := n.State(); needsRaise(state, floor); state = n.State() {
		if err := n.raiseLevel(ctx, fsm.LevelMove); err != nil {
			return err
		}
		next := clockRevision(time.Now())
		if next <= floor {
			next = floor + fallbackRevisionBump
		}
		if _, err := n.committer.Commit(ctx, raiseCommands(state, next)...); err != nil {
			return fmt.Errorf("failed to raise the revision: %w", err)
		}
		if n.State().Revision() >= next {
			n.logger.Warn("raised the revision above the fencing tokens of a recovered or restored cluster that no longer serves", "revision", next)
		}
	}
	return nil
}

// raiseCommands returns commands that raise the revision from that of state to at least next, and change no object. They have no effect if the
// revision has changed meanwhile, and must share one log entry.
//
// OpMove is the only operation that skips revisions, and all members of a rolling upgrade apply it. It also stores its argument as the migration
// record, so the command after it puts the previous record back.
func raiseCommands(state *fsm.State, next uint64) []fsm.Command {
	record := state.Move()
	raised := record
	raised.Base = next
	raise, undo := fsm.MoveCommand(state.Revision(), raised, nil), fsm.MoveCommand(next, record, nil)
	if record.Revision == 0 { // there was no record
		undo = fsm.Command{Op: fsm.OpDelete, Key: raise.Key, Expect: fsm.Expect{Revision: next}}
	}
	var session fsm.SessionID
	_, _ = rand.Read(session[:]) // never fails
	raise.Session, raise.Seq = session, 1
	undo.Session, undo.Seq = session, 2
	return []fsm.Command{{Op: fsm.OpOpenSession, Session: session, Node: revisionSession}, raise, undo, {Op: fsm.OpEndSession, Node: revisionSession}}
}
