package cluster

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/peerport"
	"github.com/leasehold/leasehold/cluster/internal/trust"
	"github.com/leasehold/leasehold/cluster/tick"
)

// prober sends probes: requests that ask the process at a member's address to describe itself and its committed log. Only a probe can
// distinguish a member from a clone that runs on a copy of its data directory, because both present the same IDs in the handshake.
type prober struct {
	node *Node

	mu               sync.Mutex          // guards what follows
	suspendingProbes map[string]query    // by sender ID: the incoming probes that made this node suspend serving
	otherClusterSeen map[string]sighting // by a former member's address: when watchFormerAddresses has found another cluster there
}

const memberProbeInterval = time.Second

// probeTimeout is how long a probe waits before it treats a host as down. It must be long enough for a host that is merely busy, because this node may
// then take over that host's role or bootstrap a new cluster. It equals the peer port's handshake timeout.
const probeTimeout = 5 * time.Second

// contactMembers periodically probes members and fetches the peer addresses that they know, until ctx is done.
//
// Normally it contacts only the members that it has not probed yet, or whose log conflicts with this node's. It contacts all members if something is
// wrong: this node has no leader, is not ready, or is the leader and has an unresponsive member. A round does not wait for the previous one, so that
// an unresponsive host delays nothing.
func (p *prober) contactMembers(ctx context.Context) {
	n := p.node
	for {
		contactAll := n.leaderless() || n.Ready() != nil || p.hasUnresponsiveMember()
		for id := range n.addresses.known() {
			needsProbe := n.inConfiguration(id) && (n.peers.LastContact(id).Incarnation != n.dataDirIDOf(id) || n.peers.DivergedFrom(id) != nil)
			if id != n.config.ID && (contactAll || needsProbe) {
				n.tasks.Go(func() { p.contactMember(ctx, id) })
			}
		}
		n.tasks.Go(func() { p.probeFormerMembers(ctx) })
		p.mu.Lock()
		for _, req := range p.suspendingProbes {
			n.tasks.Go(func() { p.probeSender(ctx, req) })
		}
		p.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-tick.Next(n.overridable("announceEvery", memberProbeInterval, memberProbeInterval/5)):
		}
	}
}

// hasUnresponsiveMember reports whether this node is the leader and a member does not respond. That member may have moved to an address that only other members
// know, so contactMembers then asks all of them.
func (p *prober) hasUnresponsiveMember() bool {
	n := p.node
	term := n.lifecycle.load().term
	if term == nil {
		return false
	}
	responding := n.responding(term.number)
	return slices.ContainsFunc(n.servers(), func(s raft.Server) bool { return !responding[s.ID] })
}

func (p *prober) contactMember(ctx context.Context, id string) {
	n := p.node
	var wg sync.WaitGroup
	wg.Go(func() { p.probe(ctx, id, n.dataDirIDOf(id), n.addresses.resolve(id)) })
	callCtx, cancel := context.WithTimeout(ctx, 2*memberProbeInterval)
	defer cancel()
	peerInfo, err := n.client.identity(callCtx, id)
	if err == nil {
		n.addresses.setReported(id, peerInfo.Addresses)
	}
	wg.Wait()
	if err == nil && n.peers.LastContact(id).Incarnation == "" { // no probe has reached the member, so record the contact from the identity RPC
		n.peers.Meet(id, trust.Contact{Incarnation: peerInfo.Incarnation})
	}
}

// verifyProcess checks an incoming connection that claims to be from the member with the given ID. If the caller is a process that this node has not
// seen before, it probes that member's known address. It rejects the caller if another process responds there with the same data directory ID, because
// the caller then runs on a copy. It also rejects a caller whose log conflicts with this node's.
//
// If the caller gives up during the probe, the result is kept for its next connection.
func (p *prober) verifyProcess(id string, caller peerport.Introduction) error {
	n, ctx := p.node, p.node.ctx
	if caller.Process != "" && n.raft() != nil && n.peers.LastContact(id).Process != caller.Process {
		resp, address := p.probe(ctx, id, caller.Incarnation, n.addresses.resolve(id))
		if ctx.Err() != nil {
			return ctx.Err()
		}
		switch trust.Identify(caller.Process, resp.Process, address != "") {
		case trust.Unreachable:
			n.peers.Meet(id, trust.Contact{Incarnation: caller.Incarnation, Process: caller.Process})
		case trust.Clone:
			return fmt.Errorf("two nodes run with copies of the data directory of %s; the member is the one at %s. Stop the other node", id, address)
		}
	}
	return n.peers.DivergedFrom(id)
}

// probe looks for the node that has the given node ID and data directory ID at the addresses, and compares that node's committed log with the local
// one. It returns that node's response and address. The address is empty if the node was not found.
func (p *prober) probe(ctx context.Context, id, dataDirID string, addresses []string) (response, string) {
	n := p.node
	req := n.newQuery(purposeProbe)
	req.Peer, req.PeerDataDirID = id, dataDirID
	resp, address := p.locate(ctx, id, dataDirID, addresses, req)
	if address == "" {
		if n.inConfiguration(id) {
			// Another node may have responded at addresses[0], the member's most likely address. Stop serving if that node's cluster has replaced ours.
			// Responses from the member's older addresses do not count, because a cluster that was restored only as a test may run there.
			if n.peers.isSuccessorAtMemberAddress(resp) {
				n.peers.stopForSuccessor(resp)
			} else if resp.YieldedTo != "" {
				n.exceedRevision(resp.Revision)
			}
		}
		// If the member's certificate is revoked, its response cannot be trusted. Ask it to probe this node and compare the logs itself.
		if untrusted := resp.untrusted; untrusted != nil && untrusted.Incarnation == dataDirID {
			req.purposeFlags = purposeReportConflict.flags()
			p.locate(ctx, id, dataDirID, addresses[:1], req)
		}
		return response{}, ""
	}
	if dataDirID == n.dataDirIDOf(id) {
		n.addresses.setAdvertised(id, resp.Address)
		n.resumption.noteMember(resp)
	}
	n.peers.Meet(id, trust.Contact{Incarnation: dataDirID, Process: resp.Process, Committed: resp.Committed, LogEnd: resp.LogEnd, At: time.Now()})
	if n.peers.compareCommittedLogs(resp) {
		req.purposeFlags = purposeReportConflict.flags()
		p.locate(ctx, id, dataDirID, []string{address}, req)
	}
	return resp, address
}

// locate sends req to the addresses, and returns the response and address of the node that has the given node ID and data directory ID. If it
// finds no such node, it returns an empty address and the response from addresses[0], so that the caller can see which node runs there instead.
func (p *prober) locate(ctx context.Context, id, dataDirID string, addresses []string, req query) (response, string) {
	var fallback response
	if dataDirID == "" {
		return fallback, ""
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for address, resp := range p.askAll(ctx, addresses, req) {
		if resp.ID == id && resp.Incarnation == dataDirID {
			return resp, address
		}
		if address == addresses[0] {
			fallback = resp
			// If the responder's cluster has replaced this node's cluster, the other addresses may be dead, so wait for them only briefly.
			if p.node.peers.isSuccessorAtMemberAddress(resp) {
				time.AfterFunc(TimingOf(p.node.config.ElectionTimeout).Call, cancel)
			}
		}
	}
	return fallback, ""
}

// askAll sends req to all addresses concurrently. It yields the addresses in order, each with its response, or the zero value if there was none.
func (p *prober) askAll(ctx context.Context, addresses []string, req query) iter.Seq2[string, response] {
	n := p.node
	return func(yield func(string, response) bool) {
		if n.config.JoinDial == nil {
			return
		}
		var queries sync.WaitGroup
		defer queries.Wait()
		ctx, cancel := context.WithTimeout(ctx, max(probeTimeout, TimingOf(n.config.ElectionTimeout).Call))
		defer cancel()
		responses := make([]chan response, len(addresses))
		for i, address := range addresses {
			responses[i] = make(chan response, 1)
			queries.Go(func() {
				resp, _ := n.sendQuery(ctx, address, req)
				responses[i] <- resp
			})
		}
		for i, address := range addresses {
			if !yield(address, <-responses[i]) {
				return
			}
		}
	}
}

// handleProbe acts on an incoming probe in two cases. If the sender belongs to another cluster and lists this node as a member, handleRivalCluster decides whether
// this node must stop. If the sender reports a log conflict, this node verifies the report by probing the sender.
func (p *prober) handleProbe(ctx context.Context, req query) {
	n := p.node
	switch caller := req.introduction(); {
	case req.Peer != n.config.ID:
		return
	case n.peers.isInOtherCluster(req.ID, caller):
		n.peers.handleRivalCluster(req.ID, caller)
	case req.purpose() == purposeReportConflict && n.raft() != nil:
		p.probeSender(ctx, req)
	default:
		return
	}
	if n.peers.checkMayServe() != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.suspendingProbes[req.ID] = req
	}
}

// probeSender probes the sender of req, which need not be a known member, and suspends serving if the sender belongs to a rival cluster or has a
// conflicting log.
//
// A suspension expires after some seconds, so contactMembers calls probeSender repeatedly to renew it. Waiting for the sender's next probe would not
// work: its cluster may remove this node and stop probing, but go on serving clients.
func (p *prober) probeSender(ctx context.Context, req query) {
	n := p.node
	addresses := distinct(append(n.addresses.resolve(req.ID), req.Address)...)
	switch resp, address := p.locate(ctx, req.ID, req.Incarnation, addresses, n.newQuery(purposeProbe)); {
	case address == "":
	case n.peers.isInOtherCluster(req.ID, req.introduction()):
		n.peers.handleRivalCluster(req.ID, req.introduction())
	default:
		n.peers.compareCommittedLogs(resp)
	}
}
