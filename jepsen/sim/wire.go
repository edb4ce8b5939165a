package sim

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// transport is what package cluster requires of a Raft transport.
type transport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// wire wraps the product's Raft transport in a trial, and shows each call to the oracle. A call or its response may be lost, and a
// call may reach Raft twice, or after its caller has given up.
type wire struct {
	transport
	node   *trialNode
	calls  chan raft.RPC
	ctx    context.Context // ends with Close, or with the process
	cancel context.CancelFunc
}

// exchange is one call in flight. The product decides which process it reaches, so the receiver finds the exchange by a number
// that travels in the upper bits of the protocol version.
type exchange struct {
	late, twice bool
	to          atomic.Pointer[trialNode]
	term        atomic.Uint64 // that the receiver had stored when the call arrived
	applied     uint64        // by the caller's directory before the call
}

const versionBits = 8

func newWire(n *trialNode, inner raft.Transport) *wire {
	w := &wire{transport: inner.(transport), node: n, calls: make(chan raft.RPC)}
	w.ctx, w.cancel = context.WithCancel(n.ctx)
	n.trial.bed.spawn(func(context.Context) { w.receive() })
	return w
}

func (w *wire) Consumer() <-chan raft.RPC { return w.calls }

func (w *wire) Close() error {
	w.cancel()
	return w.transport.Close()
}

func (w *wire) AppendEntries(id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	n, name := w.node, "heartbeat"
	if len(req.Entries) > 0 {
		name = "append"
		n.reachByAppend(n.trial.node(string(id)), req)
	}
	if !n.dead() {
		n.check(n.oracle.sent(n.id, req))
	}
	e, err := carry(w, name, w.transport.AppendEntries, id, at, *req, resp)
	if err == nil && resp.Success {
		n.check(w.accepted(e, name, req.Term))
	}
	return err
}

func (w *wire) InstallSnapshot(id raft.ServerID, at raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	n := w.node
	states := n.trial.statesOfInstall(n.trial.node(string(id)), req)
	send := func(id raft.ServerID, at raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse) error {
		return w.transport.InstallSnapshot(id, at, req, resp, data)
	}
	e, err := carry(w, "snapshot", send, id, at, *req, resp)
	if err != nil || !resp.Success {
		return err
	}
	n.trial.reach(states...)
	n.check(w.accepted(e, "snapshot", req.Term))
	if to := e.to.Load(); to.flags.join == nil { // each repeated join starts another replication
		n.check(n.oracle.installed(to.id, req))
	}
	return nil
}

func (w *wire) RequestVote(id raft.ServerID, at raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	n := w.node
	n.check(n.oracle.campaigns(n.server()))
	e, err := carry(w, "vote", w.transport.RequestVote, id, at, *req, resp)
	if err == nil && resp.Granted {
		n.check(w.accepted(e, "vote", req.Term))
		n.check(n.oracle.agree(fact{what: "the vote of", name: e.to.Load().id, term: req.Term}, n.id))
	}
	return err
}

func (w *wire) RequestPreVote(id raft.ServerID, at raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if req.Term > 0 { // term 0 only reports a slow write
		w.node.check(w.node.oracle.campaigns(w.node.server()))
	}
	_, err := carry(w, "pre-vote", w.transport.RequestPreVote, id, at, *req, resp)
	return err
}

func (w *wire) TimeoutNow(id raft.ServerID, at raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	if n := w.node; n.trial.oneSuccessor.Load() {
		n.check(n.oracle.agree(fact{what: "the chosen successor of", name: n.id, term: n.progress.term.Load()}, id))
	}
	_, err := carry(w, "timeout", w.transport.TimeoutNow, id, at, *req, resp)
	return err
}

// accepted checks a response that counts towards a majority. It must come from the right directory of the same cluster, which
// was in the call's term at some moment during the call.
func (w *wire) accepted(e *exchange, name string, term uint64) error {
	from, to := w.node, e.to.Load()
	switch before, after := e.term.Load(), to.progress.term.Load(); {
	case from.foreign != to.foreign:
		err := fmt.Errorf("%s accepted an RPC (%s) from %s, although they belong to different clusters", to.id, name, from.id)
		to.check(err)
		return err
	case term < before || term > after:
		return fmt.Errorf("%s accepted an RPC (%s) with term %d while its own term went from %d to %d", to.id, name, term, before, after)
	case from.oracle.superseded(to.server(), e.applied):
		return fmt.Errorf("node accepted a response (%s) from %s after applying the replacement of that member", name, to.id)
	}
	return nil
}

// carry makes one call. It takes the request by value, because it changes the header.
func carry[Req, Resp any](w *wire, name string, send func(raft.ServerID, raft.ServerAddress, *Req, *Resp) error,
	id raft.ServerID, at raft.ServerAddress, req Req, resp *Resp) (*exchange, error) {
	n, t := w.node, w.node.trial
	e := &exchange{late: n.pass("send", name), twice: n.pass("repeat", name), applied: n.everApplied.Load()}
	if w.ctx.Err() != nil {
		return nil, errRefused
	}
	number := raft.ProtocolVersion(t.exchanged.Add(1))
	header(&req).ProtocolVersion |= number << versionBits
	t.exchanges.Store(number, e)
	var response Resp
	err := send(id, at, &req, &response)
	t.exchanges.Delete(number)
	if e.late || n.pass("answer", name) {
		n.note("loses an RPC:", name, "to", id, "delivered", !e.late)
		t.count("faults.loss")
		if round := t.round.Load(); round != nil && rand.N(4) == 0 { // the caller may learn of it only by its timeout
			n.wait(*round, spread(rand.Float64(), 20*ms, callTimeout))
		}
		return nil, errReset
	}
	*resp = response
	return e, err
}

// receive passes the calls of other nodes on until the wire is closed.
func (w *wire) receive() {
	for {
		select {
		case <-w.ctx.Done():
			return
		case call := <-w.transport.Consumer():
			if req, ok := call.Command.(*raft.AppendEntriesRequest); w.node.lagging.Load() && (call.Reader != nil || ok && len(req.Entries) > 0) {
				continue
			}
			version := &header(call.Command).ProtocolVersion
			found, awaited := w.node.trial.exchanges.Load(*version >> versionBits)
			*version &= 1<<versionBits - 1
			if awaited {
				e := found.(*exchange)
				e.to.Store(w.node)
				e.term.Store(w.node.progress.term.Load())
				if e.late || e.twice {
					w.node.trial.bed.spawn(func(context.Context) { w.misdeliver(call, e) })
					continue
				}
			}
			w.deliver(call)
		}
	}
}

// misdeliver delivers a call twice, late or never.
func (w *wire) misdeliver(call raft.RPC, e *exchange) {
	var data []byte
	if call.Reader != nil {
		data, _ = io.ReadAll(call.Reader) // Raft rejects a truncated snapshot
		call.Reader = bytes.NewReader(data)
	}
	if e.late {
		call.Respond(nil, errReset)
	} else {
		w.deliver(call)
	}
	if (e.twice || rand.N(2) == 0) && sleep(w.ctx, spread(rand.Float64(), ms, 2*time.Second)) {
		w.deliver(raft.RPC{Command: call.Command, Reader: bytes.NewReader(data), RespChan: make(chan raft.RPCResponse, 1)})
	}
}

func (w *wire) deliver(call raft.RPC) {
	select {
	case w.calls <- call:
	case <-w.ctx.Done():
	}
}

func header(request any) *raft.RPCHeader {
	switch req := request.(type) {
	case *raft.AppendEntriesRequest:
		return &req.RPCHeader
	case *raft.InstallSnapshotRequest:
		return &req.RPCHeader
	case *raft.RequestVoteRequest:
		return &req.RPCHeader
	case *raft.RequestPreVoteRequest:
		return &req.RPCHeader
	default:
		return &req.(*raft.TimeoutNowRequest).RPCHeader
	}
}
