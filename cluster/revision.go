package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/trust"
	"github.com/leasehold/leasehold/fsm"
)

// revisionSession is the reserved node name of the session in which raiseRevision commits. See also package lineage.
const revisionSession = "\x02"

var errRaisingRevision = fmt.Errorf("waiting for a majority of the members, and then raising the revision above the fencing tokens of a recovered or restored cluster that no longer serves: "+
	"if this persists, start the other members%.0w", ErrUnavailable)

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
// node rejects requests until then, also after a restart.
func (n *Node) exceedRevision(floor uint64) {
	if n.raft() != nil && n.peers.Replaced() == nil && n.peers.Yielded() == nil && needsRaise(n.State(), floor) {
		n.peers.RaiseFloor(floor)
		signal(n.floorRaised)
	}
}

// checkAboveFloor returns an error while the revision has yet to exceed that of a cluster that has yielded.
func (n *Node) checkAboveFloor() error {
	if floor := n.peers.Floor(); floor != 0 && needsRaise(n.State(), floor) {
		return errRaisingRevision
	}
	return nil
}

// keepAboveFloor has the leader raise the revision whenever exceedRevision asks for that, until ctx is done.
func (n *Node) keepAboveFloor(ctx context.Context) {
	for ctx.Err() == nil {
		floor := n.peers.Floor()
		if floor == 0 {
			select {
			case <-ctx.Done():
			case <-n.floorRaised:
			}
			continue
		}
		if needsRaise(n.State(), floor) {
			err := n.askToRaiseRevision(ctx, floor)
			if !errors.Is(err, ErrRefused) {
				continue
			}
			// A leader of v0.7.0 refuses. This node then serves anyway, or a rolling upgrade could not go on.
			n.logger.Warn("fencing tokens stay below those of a recovered or restored cluster: upgrade the leader", "error", err)
		}
		n.peers.ClearFloor(floor)
		signal(n.readiness.wake)
	}
}

// askToRaiseRevision returns when this node has applied the higher revision, or after an error or a timeout.
func (n *Node) askToRaiseRevision(ctx context.Context, floor uint64) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if _, err := n.retryMemberRequest(ctx, memberRequest{Op: memberRevision, Revision: floor}); err != nil {
		return err
	}
	return n.machine.WaitRevision(ctx, floor+1)
}

// needsRaise is false during a migration from or to etcd, because etcd then assigns the revisions.
func needsRaise(state *fsm.State, floor uint64) bool {
	return state.Revision() <= floor && floor < maxRevision && state.Move().Phase == fsm.Own
}

// raiseRevision is exceedRevision on the leader. Like a recovery, it continues at the Unix time in microseconds, and makes watchers list again.
func (n *Node) raiseRevision(ctx context.Context, floor uint64) error {
	n.exceedRevision(floor) // this stops new writes, each of which would make the commands fail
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
