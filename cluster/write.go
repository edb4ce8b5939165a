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

// Propose gets an object command applied exactly once and returns its result. It fills in Session, Seq and Mark. It
// works on every node and retries, also through changes of leader, until ctx ends. It returns once this node's own
// machine has applied the command too. If ctx ends during that last wait, the result is still definite.
//
// Errors: ErrUnknownOutcome, ErrUnavailable, ErrOverloaded, ErrTooLarge, ErrClosed.
func (n *Node) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	if err := n.peers.suspended(); err != nil {
		return fsm.Result{}, fmt.Errorf("propose %s: %w", command.Key, err)
	}
	result, err := n.proposer.Propose(ctx, command)
	if err != nil {
		return fsm.Result{}, fmt.Errorf("propose %s: %w", command.Key, err)
	}
	return result, nil
}

// connectWrites builds the way of a write:
//
//  1. The proposer numbers the command, and gathers it with others of this node into a group.
//  2. sendToLeader passes the group to the leader's committer: directly, or by a call that answerPropose takes there.
//  3. The committer batches the groups of all nodes into one log entry, and hands it to Raft.
//  4. Raft stores the entry on a majority. The leader's machine applies it, and the results return the same way.
//  5. The commit index reaches the followers with those results, the next entry or a probe. Their machines apply the entry too.
//  6. The proposer wakes the caller once this node's machine has applied the command.
func (n *Node) connectWrites() {
	n.proposer = proposer.New(proposer.Config{
		ID: n.config.ID, Machine: n.machine, Leaders: n.leaders, Logger: n.logger,
		Send: n.sendToLeader, Hung: n.links.Hung, HungAfter: n.timing.Call, Again: n.config.Meters.Again, CommitTime: n.slowCommitTime,
		MaxEntry: n.config.MaxEntry, MaxCommand: n.config.MaxCommand,
		MaxWaiting: n.config.MaxWaiting, MaxWaitingCommands: n.config.MaxWaitingCommands, Vary: n.config.Simulation.Vary,
	})
	n.committer = committer.New(committer.Config{
		ID: n.config.ID, Raft: n.core, Machine: n.machine, Transport: n.transport, Entry: n.config.Meters.Entry,
		MaxEntry: n.config.MaxEntry, MaxWaiting: n.config.MaxWaiting, Vary: n.config.Simulation.Vary,
	})
}

// sendToLeader sends encoded commands to a leader. It calls done once, possibly before it returns.
func (n *Node) sendToLeader(leader string, commands []byte, count int, done func([]fsm.Result, error)) {
	if leader == n.config.ID {
		n.committer.Submit(commands, count, func(_ uint64, results []fsm.Result, err error) { done(results, err) })
		return
	}
	n.links.Call(leader, kindPropose, func(payload []byte, err error) {
		if err != nil {
			done(nil, err)
			return
		}
		results, notice, err := decodeResults(payload, count)
		done(results, err)
		n.transport.Heed(raft.ServerID(leader), notice)
	}, binary.BigEndian.AppendUint32(nil, uint32(count)), commands)
}

// answerPropose hands a peer's commands to the committer. It decodes each of them first: a command that this node does not
// know must not get into a log that this node has to apply.
func (n *Node) answerPropose(peer string, payload []byte, reply rpc.Reply) {
	if err := n.peers.suspended(); err != nil {
		reply.Reject(err.Error())
		return
	}
	if len(payload) < 4 {
		reply.Reject("no commands")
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

// checkCommands returns nil if data is exactly count commands that this node knows.
func checkCommands(data []byte, count int) error {
	for range count {
		_, rest, err := fsm.DecodeCommand(data)
		if err != nil {
			return err
		}
		data = rest
	}
	if len(data) > 0 {
		return fmt.Errorf("%d bytes after %d commands: %w", len(data), count, fsm.ErrEncoding)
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
			return nil, nil, fmt.Errorf("%w: %w", errUncertain, errResults)
		}
		revision, n := binary.Uvarint(data[1:])
		if n <= 0 {
			return nil, nil, fmt.Errorf("%w: %w", errUncertain, errResults)
		}
		results[i] = fsm.Result{Outcome: fsm.Outcome(data[0]), Revision: revision}
		data = data[1+n:]
	}
	return results, data, nil
}

var errResults = errors.New("reply has fewer results than commands were sent")
