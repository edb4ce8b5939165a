package sim

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// wire is the Raft transport of a trial. It carries calls over the links as values, which is far cheaper than as bytes. A call
// reaches only the process that ran when it was sent, but it may arrive after its caller has given up, or twice.
type wire struct {
	raft.Transport // nil: package cluster answers the other methods itself
	node           *trialNode
	calls          chan raft.RPC
	ctx            context.Context // ends with Close, or with the process
	cancel         context.CancelFunc
}

func newWire(n *trialNode) *wire {
	w := &wire{node: n, calls: make(chan raft.RPC)}
	w.ctx, w.cancel = context.WithCancel(n.ctx)
	return w
}

func (w *wire) Consumer() <-chan raft.RPC     { return w.calls }
func (w *wire) LocalAddr() raft.ServerAddress { return raft.ServerAddress(w.node.id) }

func (w *wire) Close() error {
	w.cancel()
	return nil
}

func (w *wire) AppendEntries(id raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	n, name := w.node, "heartbeat"
	if len(req.Entries) > 0 {
		name = "append"
		n.reachByAppend(n.trial.node(string(id)), req)
	}
	if !n.dead() {
		n.check(n.trial.oracle.sent(n.id, req))
	}
	return carry(w, id, name, *req, resp, nil)
}

func (w *wire) InstallSnapshot(id raft.ServerID, _ raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	all, err := io.ReadAll(data)
	if err != nil {
		return err
	}
	states := w.node.trial.statesOfInstall(w.node.trial.node(string(id)), req)
	if err := carry(w, id, "snapshot", *req, resp, all); err != nil || !resp.Success {
		return err
	}
	w.node.trial.reach(states...)
	if slices.Index(w.node.trial.bed.nodes, string(id)) < w.node.trial.plan.Nodes { // each repeated join starts another replication
		w.node.check(w.node.trial.oracle.installed(string(id), req))
	}
	return nil
}

func (w *wire) RequestVote(id raft.ServerID, _ raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	err := carry(w, id, "vote", *req, resp, nil)
	if err == nil && resp.Granted {
		w.node.check(w.node.trial.oracle.agree(fact{what: "the vote of", name: string(id), term: req.Term}, w.node.id))
	}
	return err
}

func (w *wire) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return carry(w, id, "pre-vote", *req, resp, nil)
}

func (w *wire) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return carry(w, id, "timeout", *req, resp, nil)
}

// carry makes one call. It takes the request by value, because Raft reuses its own.
func carry[Req, Resp any](w *wire, id raft.ServerID, name string, req Req, resp *Resp, data []byte) error {
	n, t := w.node, w.node.trial
	lost := n.pass("send", name)
	to := t.node(string(id))
	if to == nil || w.ctx.Err() != nil {
		return errRefused
	}
	arriveLate := func() {
		t.bed.spawn(func(context.Context) {
			if ctx := to.wire.ctx; sleep(ctx, spread(rand.Float64(), ms, 2*time.Second)) {
				_, _ = w.deliver(ctx, to, &req, data)
			}
		})
	}
	ctx, cancel := context.WithTimeout(w.ctx, callTimeout)
	defer cancel()
	var answer raft.RPCResponse
	err := errReset
	if !lost {
		answer, err = w.deliver(ctx, to, &req, data)
	}
	if err != nil && !to.dead() && rand.N(2) == 0 || n.pass("repeat", name) {
		arriveLate()
	}
	if err := t.bed.network.link(to.id, n.id).pass(ctx); err != nil {
		return err
	}
	if lost || n.pass("answer", name) {
		n.note("loses a call:", name, "to", id, "delivered", !lost)
		t.count("faults.loss")
		if round := t.round.Load(); round != nil && rand.N(4) == 0 { // the caller may learn of it only by its timeout
			n.wait(*round, spread(rand.Float64(), 20*ms, callTimeout))
		}
		return errReset
	}
	if err != nil {
		return err
	}
	if answer.Error == nil {
		*resp = *answer.Response.(*Resp)
	}
	return answer.Error
}

// deliver takes a request over the link, and waits until the other process has answered.
func (w *wire) deliver(ctx context.Context, to *trialNode, req any, data []byte) (raft.RPCResponse, error) {
	if err := w.node.trial.bed.network.link(w.node.id, to.id).pass(ctx); err != nil {
		return raft.RPCResponse{}, err
	}
	answers := make(chan raft.RPCResponse, 1)
	call := raft.RPC{Command: req, Reader: bytes.NewReader(data), RespChan: answers}
	for calls := to.wire.calls; to.wire.ctx.Err() == nil; {
		select {
		case calls <- call:
			calls = nil
		case answer := <-answers:
			if !to.dead() {
				return answer, nil
			}
		case <-to.wire.ctx.Done():
		case <-ctx.Done():
			return raft.RPCResponse{}, ctx.Err()
		}
	}
	return raft.RPCResponse{}, errReset
}
