package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/committer"
	"github.com/leasehold/leasehold/cluster/internal/proposer"
	"github.com/leasehold/leasehold/cluster/internal/rpc"
	"github.com/leasehold/leasehold/fsm"
)

// Propose replicates a command, applies it exactly once, and returns its result. It works on every node, and retries across leader changes until ctx
// is done. It overwrites the command's fields Session, Seq and Mark, which serve to detect duplicates.
//
// After the leader's result arrives, Propose waits until this node has applied the command too. If ctx is done during that wait, it still returns the
// result.
//
// Errors: ErrUnknownOutcome, ErrUnavailable, ErrOverloaded, ErrTooLarge, ErrClosed.
func (n *Node) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	if err := n.peers.checkMayServe(); err != nil {
		return fsm.Result{}, fmt.Errorf("propose %s: %w", command.Key, err)
	}
	result, err := n.proposer.Propose(ctx, command)
	if err != nil {
		return fsm.Result{}, fmt.Errorf("propose %s: %w", command.Key, err)
	}
	return result, nil
}

// setUpWritePath creates the proposer and the committer. A write takes these steps:
//
//  1. The proposer gives the command a sequence number, and puts it into a group with this node's other waiting commands.
//  2. sendToLeader passes the group to the leader's committer: directly, or by an RPC that handlePropose receives.
//  3. The committer batches the groups of all nodes into one log entry, and hands it to Raft.
//  4. Raft stores the entry on a majority. The leader's state machine applies it, and the results go back to each proposer.
//  5. The followers learn the commit index from those results or from the next AppendEntries, and apply the entry too.
//  6. The proposer wakes the caller once this node's machine has applied the command.
func (n *Node) setUpWritePath() {
	n.proposer = proposer.New(proposer.Config{
		ID: n.config.ID, Machine: n.machine, Leaders: n.leaders, Logger: n.logger,
		Send: n.sendToLeader, Hung: n.client.Hung, HungAfter: n.timing.Call, Again: n.config.Meters.Again, CommitTime: n.estimateSlowCommitTime,
		MaxEntry: n.config.MaxEntry, MaxCommand: n.config.MaxCommand,
		MaxWaiting: n.config.MaxWaiting, MaxWaitingCommands: n.config.MaxWaitingCommands, Vary: n.config.Simulation.Vary,
	})
	n.committer = committer.New(committer.Config{
		ID: n.config.ID, Raft: n.raft, Machine: n.machine, Transport: n.transport, Entry: n.config.Meters.Entry,
		MaxEntry: n.config.MaxEntry, MaxWaiting: n.config.MaxWaiting, Vary: n.config.Simulation.Vary,
	})
}

// sendToLeader sends encoded commands to a leader. It calls done once, possibly before it returns.
func (n *Node) sendToLeader(leader string, commands []byte, count int, done func([]fsm.Result, error)) {
	if leader == n.config.ID {
		n.committer.Submit(commands, count, func(_ uint64, results []fsm.Result, err error) { done(results, err) })
		return
	}
	n.client.Call(leader, kindPropose, func(payload []byte, err error) {
		if err != nil {
			done(nil, err)
			return
		}
		results, commitNotice, err := decodeResults(payload, count)
		done(results, err)
		n.transport.Heed(raft.ServerID(leader), commitNotice)
	}, binary.BigEndian.AppendUint32(nil, uint32(count)), commands)
}

// handlePropose submits a peer's commands to the committer. It decodes them first, because a command that this node cannot apply must not
// get into its log.
func (n *Node) handlePropose(peer string, payload []byte, reply rpc.Reply) {
	if err := n.peers.checkMayServe(); err != nil {
		reply.Reject(err.Error())
		return
	}
	if len(payload) < 4 {
		reply.Reject("the proposal contains no commands")
		return
	}
	count, commands := int(binary.BigEndian.Uint32(payload)), payload[4:]
	if err := checkCommands(commands, count); err != nil {
		n.logger.Error("rejected invalid commands from a peer", "error", err)
		reply.Reject(err.Error())
		return
	}
	n.committer.Submit(commands, count, func(index uint64, results []fsm.Result, err error) {
		if err != nil {
			reply.Fail(err)
			return
		}
		reply.Done(n.committer.Notice(peer, index).Append(appendResults(make([]byte, 0, 6*len(results)+24), results)))
	})
}

// checkCommands returns nil if data consists of exactly count commands, all of which this version can decode.
func checkCommands(data []byte, count int) error {
	for range count {
		_, rest, err := fsm.DecodeCommand(data)
		if err != nil {
			return err
		}
		data = rest
	}
	if len(data) > 0 {
		return fmt.Errorf("%d trailing bytes after %d commands: %w", len(data), count, fsm.ErrEncoding)
	}
	return nil
}

func appendResults(dst []byte, results []fsm.Result) []byte {
	for _, result := range results {
		dst = append(dst, byte(result.Outcome))
		dst = binary.AppendUvarint(dst, result.Revision)
	}
	return dst
}

func decodeResults(data []byte, count int) (results []fsm.Result, rest []byte, err error) {
	results = make([]fsm.Result, count)
	for i := range results {
		if len(data) < 2 {
			return nil, nil, fmt.Errorf("%w: %w", errUncertain, errMissingResults)
		}
		revision, n := binary.Uvarint(data[1:])
		if n <= 0 {
			return nil, nil, fmt.Errorf("%w: %w", errUncertain, errMissingResults)
		}
		results[i] = fsm.Result{Outcome: fsm.Outcome(data[0]), Revision: revision}
		data = data[1+n:]
	}
	return results, data, nil
}

var errMissingResults = errors.New("the leader's response has fewer results than the proposal had commands")
