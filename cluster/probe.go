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

// prober finds out which process runs at a member's address, and compares their histories. Only that tells a member from a copy of its
// data directory, which has the right cluster ID and incarnation.
type prober struct {
	node *Node

	mu     sync.Mutex           // guards what follows
	rivals map[string]query     // the probes that have suspended this node, by ID
	former map[string]time.Time // when watchFormerHosts last found another cluster, by address
}

// announceEvery is the time between two rounds of calls to the members.
const announceEvery = time.Second

// probeTimeout is how long a node must be silent before another one starts a cluster or takes its place. A shorter time would take a
// busy host for a lost one. The peer port allows as much for a handshake.
const probeTimeout = 5 * time.Second

// announce calls members, until ctx ends: all of them while this node is not ready or leads without one of them, and otherwise those that
// it has not met. Each call tells the member this node's address, which may have changed, and returns the addresses that the member knows.
// Rounds overlap, so that a silent host delays no call to another.
func (p *prober) announce(ctx context.Context) {
	n := p.node
	for {
		all := n.leaderless() || n.Ready() != nil || p.missesMember()
		for id := range n.addresses.known() {
			unmet := n.configured(id) && (n.peers.LastContact(id).Incarnation != n.incarnationOf(id) || n.peers.DivergedFrom(id) != nil)
			if id != n.config.ID && (all || unmet) {
				n.tasks.Go(func() { p.callMember(ctx, id) })
			}
		}
		n.tasks.Go(func() { p.probeFormerMembers(ctx) })
		p.mu.Lock()
		for _, rival := range p.rivals {
			n.tasks.Go(func() { p.callBack(ctx, rival) })
		}
		p.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-time.After(n.varied("announceEvery", announceEvery, announceEvery/5)):
		}
	}
}

// missesMember reports whether this node leads and a member does not answer. That member may have moved, and have told only the
// members that it knows.
func (p *prober) missesMember() bool {
	n := p.node
	term := n.life.now().term
	if term == nil {
		return false
	}
	responding := n.responding(term.number)
	return slices.ContainsFunc(n.servers(), func(s raft.Server) bool { return !responding[s.ID] })
}

func (p *prober) callMember(ctx context.Context, id string) {
	n := p.node
	var probing sync.WaitGroup
	probing.Go(func() { p.probe(ctx, id, n.incarnationOf(id), n.addresses.of(id)) })
	asking, cancel := context.WithTimeout(ctx, 2*announceEvery)
	defer cancel()
	theirs, err := n.links.identity(asking, id)
	if err == nil {
		n.addresses.hear(id, theirs.Addresses)
	}
	probing.Wait()
	if err == nil && n.peers.LastContact(id).Incarnation == "" { // v0.1.0 cannot be probed
		n.peers.Meet(id, trust.Contact{Incarnation: theirs.Incarnation})
	}
}

// verifyProcess probes a member when a new process calls in its name. The probe may outlast the caller's handshake, and its result
// then applies to the next connection.
func (p *prober) verifyProcess(id string, caller peerport.Introduction) error {
	n, ctx := p.node, p.node.ctx
	if caller.Process != "" && n.core() != nil && n.peers.LastContact(id).Process != caller.Process {
		answer, address := p.probe(ctx, id, caller.Incarnation, n.addresses.of(id))
		if ctx.Err() != nil {
			return ctx.Err()
		}
		switch trust.Identify(caller.Process, answer.Process, address != "") {
		case trust.Unreachable:
			n.peers.Meet(id, trust.Contact{Incarnation: caller.Incarnation, Process: caller.Process})
		case trust.Clone:
			return fmt.Errorf("two nodes run with copies of the data directory of %s; the member is the one at %s: stop the other", id, address)
		}
	}
	return n.peers.DivergedFrom(id)
}

// probe finds a node's data directory at one of the addresses, and compares their histories. It returns the address, "" if none responds.
func (p *prober) probe(ctx context.Context, id, incarnation string, addresses []string) (response, string) {
	n := p.node
	question := n.newQuery(toProbe)
	question.Peer, question.Directory = id, incarnation
	answer, address := p.locate(ctx, id, incarnation, addresses, question)
	if address == "" {
		if n.configured(id) {
			n.peers.noteSuccessor(answer) // only from the likeliest address: a former one may be a drill's by now
		}
		if said := answer.untrusted; said != nil && said.Incarnation == incarnation { // a revoked member must find a conflict by itself
			question.purposeFlags = toGetCalled.flags()
			p.locate(ctx, id, incarnation, addresses[:1], question)
		}
		return response{}, ""
	}
	if incarnation == n.incarnationOf(id) {
		n.addresses.show(id, answer.Address)
	}
	n.peers.Meet(id, trust.Contact{Incarnation: incarnation, Process: answer.Process, Committed: answer.Committed, LogEnd: answer.LogEnd, At: time.Now()})
	if n.peers.compareHistory(answer) {
		question.purposeFlags = toGetCalled.flags()
		p.locate(ctx, id, incarnation, []string{address}, question)
	}
	return answer, address
}

// locate returns the first of the addresses at which that incarnation responds. If there is none, it returns "" with the response of
// any other node at the first address.
func (p *prober) locate(ctx context.Context, id, incarnation string, addresses []string, question query) (instead response, _ string) {
	if incarnation == "" {
		return instead, ""
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for address, answer := range p.askAll(ctx, addresses, question) {
		if answer.ID == id && answer.Incarnation == incarnation {
			return answer, address
		}
		if address == addresses[0] {
			instead = answer
			if answer.generation().Succeeds(p.node.peers.generation()) { // a silent former address must not keep a replaced cluster serving
				time.AfterFunc(TimingOf(p.node.config.ElectionTimeout).Call, cancel)
			}
		}
	}
	return instead, ""
}

// askAll asks at all addresses at once, and yields them in order, each with its response or the zero value.
func (p *prober) askAll(ctx context.Context, addresses []string, question query) iter.Seq2[string, response] {
	n := p.node
	return func(yield func(string, response) bool) {
		if n.config.JoinDial == nil {
			return
		}
		var queries sync.WaitGroup
		defer queries.Wait()
		ctx, cancel := context.WithTimeout(ctx, max(probeTimeout, TimingOf(n.config.ElectionTimeout).Call))
		defer cancel()
		answers := make([]chan response, len(addresses))
		for i, address := range addresses {
			answers[i] = make(chan response, 1)
			queries.Go(func() {
				answer, _ := n.ask(ctx, address, question)
				answers[i] <- answer
			})
		}
		for i, address := range addresses {
			if !yield(address, <-answers[i]) {
				return
			}
		}
	}
}

// probedBy handles the probe of a node that has found a conflict, or that expects a member of another cluster here.
func (p *prober) probedBy(ctx context.Context, question query) {
	n := p.node
	switch caller := question.introduction(); {
	case question.Peer != n.config.ID:
		return
	case n.peers.otherCluster(question.ID, caller):
		n.peers.noteClaim(question.ID, caller)
	case question.purpose() == toGetCalled && n.core() != nil:
		p.callBack(ctx, question)
	default:
		return
	}
	if n.peers.suspended() != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.rivals[question.ID] = question
	}
}

// callBack probes the sender of a probe, which this node may not know as a member. It is repeated for each node that has suspended this
// one: that node stops calling when its cluster removes this member, but it goes on serving.
func (p *prober) callBack(ctx context.Context, question query) {
	n := p.node
	addresses := nonEmpty(append(n.addresses.of(question.ID), question.Address)...)
	switch answer, address := p.locate(ctx, question.ID, question.Incarnation, addresses, n.newQuery(toProbe)); {
	case address == "":
	case n.peers.otherCluster(question.ID, question.introduction()):
		n.peers.noteClaim(question.ID, question.introduction())
	default:
		n.peers.compareHistory(answer)
	}
}
