package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/fsm"
)

// rollBack restores some voters from older images. They forget votes and acknowledgements, so writes may be lost and the trial's
// oracle no longer applies. But once all nodes are in contact, those that respond must agree, and the others keep what they had.
func (t *trial) rollBack(voters []*instance) {
	count := 1 + t.rand.IntN(len(voters)-1)
	var images []*instance
	for _, i := range voters[:count] {
		images = append(images, t.newInstance(i.nodeID, *i.nextFlags.Load(), true, i))
	}
	t.underFaults(idle)
	t.endOutage()
	t.settle()
	intact, acknowledged := voters[count:], t.oracle.known()
	t.awaitAll(t.read)
	t.rolledBack.Store(true)

	apart := pick(t.rand, 0, time.Second, 4*time.Second)
	for _, i := range intact {
		t.bed.network.freeze(i.name, 1)
	}
	for _, image := range images {
		t.displace(image)
	}
	sleep(t.ctx, apart)
	for range t.rand.IntN(3) {
		_ = t.call(images[0].name, 100*ms, t.put("a", 0))
	}
	for _, i := range intact {
		t.bed.network.freeze(i.name, -1)
	}
	sleep(t.ctx, 4*time.Second)

	if t.oracle.quorum(intact) {
		for _, i := range slices.Concat(intact, images) {
			t.await(time.Now().Add(patience), i.name+" is stuck after a minority's disk revert", func() error { return t.call(i.name, time.Second, barrier) })
		}
	}
	since := newOracle()
	for _, i := range slices.Concat(intact, images, intact) {
		_ = t.call(i.name, 300*ms, func(ctx context.Context, p *process) error {
			if !i.foreign {
				if err := t.oracle.read(acknowledged, p.node.State()); err != nil {
					t.fail(fmt.Errorf("%s lost its newer state after other nodes were reverted to older disk images: %w", i.name, err))
				}
			}
			if err := p.node.Barrier(ctx); err != nil {
				return err
			}
			if err := since.read(since.known(), p.node.State()); err != nil {
				t.fail(fmt.Errorf("%s disagrees with another node after a revert to older disk images: %w", i.name, err))
			}
			return t.put("b", 0)(ctx, p)
		})
	}
}

// revertLeader leaves a leader as a revert to a VM snapshot with memory would: it lacks a write that it has acknowledged. The followers
// that have the write may then be unreachable for a while. In the end, every node that serves must have it.
func (t *trial) revertLeader(voters []*instance) {
	sleep(t.ctx, time.Second)
	leader, needed := t.node(t.oracle.lastLeader()), len(voters)/2
	followers := slices.DeleteFunc(slices.Clone(voters), func(i *instance) bool { return i == leader.instance })
	if len(followers) <= needed {
		return
	}
	count := pick(t.rand, needed, needed, len(followers))
	holders, behind := followers[:count], followers[count:]
	t.rolledBack.Store(true)
	for _, i := range behind { // or the leader could commit another entry with them, which nothing can prevent
		i.lagging.Store(true)
	}
	lost, last := fsm.Command{Op: fsm.OpCreate, Key: trialKey("lost"), UID: "uid", Object: []byte("lost")}, leader.progress.last.Load()
	if last == nil {
		return
	}
	responses := t.appendAs(leader, last, lost, holders)
	if t.rand.IntN(2) == 0 {
		_ = t.call(leader.name, ms, t.put("a", 0))
	}
	for range holders {
		select {
		case r := <-responses:
			if r.Error != nil || !r.Response.(*raft.AppendEntriesResponse).Success { // the leader or its log has just changed
				return
			}
		case <-time.After(patience):
			return
		}
	}
	sleep(t.ctx, t.limits.ElectionTimeout)
	for _, i := range behind {
		i.lagging.Store(false)
	}
	for _, i := range holders {
		t.bed.network.freeze(i.name, 1)
	}
	sleep(t.ctx, pick(t.rand, 0, peersStored))
	for _, i := range holders {
		t.bed.network.freeze(i.name, -1)
	}

	read := func(ctx context.Context, p *process) error {
		err := p.node.Barrier(ctx)
		if err == nil && p.node.State().Get(lost.Key) == nil {
			t.fail(fmt.Errorf("%s is missing a write that the leader acknowledged before its disk was reverted", p.id))
		}
		return err
	}
	for _, i := range append(followers, leader.instance) {
		t.await(time.Now().Add(patience), i.name+" is stuck after the leader's disk was reverted", func() error {
			if err := t.call(i.name, time.Second, read); i != leader.instance || !leader.dead() { // it exits if it has stored another entry
				return err
			}
			return nil
		})
	}
	if len(behind) > 0 {
		t.reach(revertSurvived)
	}
}

// appendAs sends followers one entry in a leader's name, without its knowledge.
func (t *trial) appendAs(leader *trialNode, last *raft.Log, command fsm.Command, followers []*instance) <-chan raft.RPCResponse {
	command.Session, command.Seq = fsm.SessionID{1}, 1
	data := fsm.AppendCommand([]byte{fsm.EntryHeader}, &fsm.Command{Op: fsm.OpOpenSession, Session: command.Session, Node: "reverted"})
	data = fsm.AppendCommand(data, &command)
	responses := make(chan raft.RPCResponse, len(followers))
	for _, i := range followers {
		req := &raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader.nodeID), Addr: []byte(leader.nodeID)},
			Term:      last.Term, PrevLogEntry: last.Index, PrevLogTerm: last.Term,
			Entries: []*raft.Log{{Index: last.Index + 1, Term: last.Term, Data: data}},
		}
		t.node(i.name).wire.Load().deliver(raft.RPC{Command: req, RespChan: responses})
	}
	return responses
}
