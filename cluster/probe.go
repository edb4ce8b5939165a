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
)

// prober sends probes: queries that ask the process at a member's address to describe itself and its committed log. Only a probe can
// distinguish a member from a copy of its data directory, which has the same cluster ID and incarnation.
type prober struct {
	node *Node

	mu               sync.Mutex           // guards what follows
	suspendedBy      map[string]query     // by sender ID: the incoming probes that made this node suspend serving
	otherClusterSeen map[string]time.Time // by address: when watchFormerHosts last found another cluster there
}

// announceEvery is the time between two rounds of calls to the members.
const announceEvery = time.Second

// probeTimeout is how long a node must be unresponsive before another node bootstraps a cluster or takes its place. A shorter timeout would
// mistake a busy host for a lost one. It equals the peer port's handshake timeout.
const probeTimeout = 5 * time.Second

// announce periodically contacts members, until ctx is done. It contacts all members while this node is not ready, or leads and has an
// unresponsive member; otherwise only those that are not yet verified or whose log conflicts. Each call sends this node's address, which
// may have changed, and returns the addresses that the member knows. Rounds overlap, so that an unresponsive host delays no other call.
func (p *prober) announce(ctx context.Context) {
	n := p.node
	for {
		all := n.leaderless() || n.Ready() != nil || p.hasUnresponsiveMember()
		for id := range n.addresses.known() {
			needsProbe := n.inConfiguration(id) && (n.peers.LastContact(id).Incarnation != n.incarnationOf(id) || n.peers.DivergedFrom(id) != nil)
			if id != n.config.ID && (all || needsProbe) {
				n.tasks.Go(func() { p.callMember(ctx, id) })
			}
		}
		n.tasks.Go(func() { p.probeFormerMembers(ctx) })
		p.mu.Lock()
		for _, req := range p.suspendedBy {
			n.tasks.Go(func() { p.probeSender(ctx, req) })
		}
		p.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-time.After(n.varied("announceEvery", announceEvery, announceEvery/5)):
		}
	}
}

// hasUnresponsiveMember reports whether this node leads and a member does not respond. That member may have a new address, which it has
// advertised only to the members that it knows.
func (p *prober) hasUnresponsiveMember() bool {
	n := p.node
	term := n.lifecycle.load().term
	if term == nil {
		return false
	}
	responding := n.responding(term.number)
	return slices.ContainsFunc(n.servers(), func(s raft.Server) bool { return !responding[s.ID] })
}

func (p *prober) callMember(ctx context.Context, id string) {
	n := p.node
	var wg sync.WaitGroup
	wg.Go(func() { p.probe(ctx, id, n.incarnationOf(id), n.addresses.of(id)) })
	callCtx, cancel := context.WithTimeout(ctx, 2*announceEvery)
	defer cancel()
	peerInfo, err := n.client.identity(callCtx, id)
	if err == nil {
		n.addresses.setReported(id, peerInfo.Addresses)
	}
	wg.Wait()
	if err == nil && n.peers.LastContact(id).Incarnation == "" { // v0.1.0 cannot be probed
		n.peers.Meet(id, trust.Contact{Incarnation: peerInfo.Incarnation})
	}
}

// verifyProcess probes a member's known address when a new process connects with that member's ID, and rejects the process if it is a
// clone. If the probe takes longer than the caller's handshake may, its result applies to the next connection.
func (p *prober) verifyProcess(id string, caller peerport.Introduction) error {
	n, ctx := p.node, p.node.ctx
	if caller.Process != "" && n.raft() != nil && n.peers.LastContact(id).Process != caller.Process {
		resp, address := p.probe(ctx, id, caller.Incarnation, n.addresses.of(id))
		if ctx.Err() != nil {
			return ctx.Err()
		}
		switch trust.Identify(caller.Process, resp.Process, address != "") {
		case trust.Unreachable:
			n.peers.Meet(id, trust.Contact{Incarnation: caller.Incarnation, Process: caller.Process})
		case trust.Clone:
			return fmt.Errorf("two nodes run with copies of the data directory of %s; the member is the one at %s: stop the other", id, address)
		}
	}
	return n.peers.DivergedFrom(id)
}

// probe looks for the node with this ID and incarnation at the addresses, and compares that node's committed log with the local one. It
// returns the response and the address, or "" if the node was not found.
func (p *prober) probe(ctx context.Context, id, incarnation string, addresses []string) (response, string) {
	n := p.node
	req := n.newQuery(toProbe)
	req.Peer, req.Directory = id, incarnation
	resp, address := p.locate(ctx, id, incarnation, addresses, req)
	if address == "" {
		if n.inConfiguration(id) {
			n.peers.stopIfReplacedBy(resp) // resp is from the most likely address; a drill may be using an older one by now
		}
		if untrusted := resp.untrusted; untrusted != nil && untrusted.Incarnation == incarnation { // a revoked member is not trusted: have it probe us
			req.purposeFlags = toRequestProbe.flags()
			p.locate(ctx, id, incarnation, addresses[:1], req)
		}
		return response{}, ""
	}
	if incarnation == n.incarnationOf(id) {
		n.addresses.setAdvertised(id, resp.Address)
	}
	n.peers.Meet(id, trust.Contact{Incarnation: incarnation, Process: resp.Process, Committed: resp.Committed, LogEnd: resp.LogEnd, At: time.Now()})
	if n.peers.compareHistory(resp) {
		req.purposeFlags = toRequestProbe.flags()
		p.locate(ctx, id, incarnation, []string{address}, req)
	}
	return resp, address
}

// locate returns the first of the addresses at which the node with this ID and incarnation responds. If there is none, it returns "" and
// the response of whichever other node is at addresses[0].
func (p *prober) locate(ctx context.Context, id, incarnation string, addresses []string, req query) (other response, _ string) {
	if incarnation == "" {
		return other, ""
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for address, resp := range p.askAll(ctx, addresses, req) {
		if resp.ID == id && resp.Incarnation == incarnation {
			return resp, address
		}
		if address == addresses[0] {
			other = resp
			if resp.generation().Succeeds(p.node.peers.generation()) { // this cluster was replaced: do not wait for dead addresses
				time.AfterFunc(TimingOf(p.node.config.ElectionTimeout).Call, cancel)
			}
		}
	}
	return other, ""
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

// handleProbe acts on an incoming probe whose sender has found a log conflict, or expects this node to be a member of another cluster.
func (p *prober) handleProbe(ctx context.Context, req query) {
	n := p.node
	switch caller := req.introduction(); {
	case req.Peer != n.config.ID:
		return
	case n.peers.otherCluster(req.ID, caller):
		n.peers.handleClaim(req.ID, caller)
	case req.purpose() == toRequestProbe && n.raft() != nil:
		p.probeSender(ctx, req)
	default:
		return
	}
	if n.peers.suspended() != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.suspendedBy[req.ID] = req
	}
}

// probeSender probes the sender of req, which need not be a known member. announce repeats this for each node that made this one suspend
// serving: that node stops calling once its cluster has removed this member, but it still serves clients.
func (p *prober) probeSender(ctx context.Context, req query) {
	n := p.node
	addresses := distinct(append(n.addresses.of(req.ID), req.Address)...)
	switch resp, address := p.locate(ctx, req.ID, req.Incarnation, addresses, n.newQuery(toProbe)); {
	case address == "":
	case n.peers.otherCluster(req.ID, req.introduction()):
		n.peers.handleClaim(req.ID, req.introduction())
	default:
		n.peers.compareHistory(resp)
	}
}
