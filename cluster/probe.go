package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/peerport"
	"github.com/leasehold/leasehold/cluster/internal/trust"
)

// A copy of a data directory has the right cluster ID and incarnation. To tell it from the original, a node calls back at the address
// that it knows, asks which process runs there, and compares their histories.

// verifyProcess probes a member when a new process calls in its name. If the member does not respond, the caller is accepted: it may
// have moved.
func (n *Node) verifyProcess(ctx context.Context, id string, caller peerport.Introduction) error {
	if caller.Process != "" && n.core() != nil && n.peers.LastContact(id).Process != caller.Process {
		answer, address := n.probe(ctx, id, caller.Incarnation, n.addresses.of(id))
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case address == "":
			n.peers.Meet(id, trust.Contact{Incarnation: caller.Incarnation, Process: caller.Process})
		case answer.Process != caller.Process:
			return fmt.Errorf("two nodes run with copies of the data directory of %s; the member is the one at %s: stop the other", id, address)
		}
	}
	return n.peers.DivergedFrom(id)
}

// probe finds a node's data directory at one of the addresses, and compares their histories. It returns the address, "" if none responds.
func (n *Node) probe(ctx context.Context, id, incarnation string, addresses []string) (joinAnswer, string) {
	question := n.joinQuestion()
	question.Peer, question.Directory = id, incarnation
	answer, address := n.locate(ctx, id, incarnation, addresses, question)
	if address == "" {
		return answer, ""
	}
	if incarnation == n.incarnationOf(id) {
		n.addresses.show(id, answer.Address)
	}
	n.peers.Meet(id, trust.Contact{Incarnation: incarnation, Process: answer.Process, Committed: answer.Committed, At: time.Now()})
	if n.peers.compareHistory(answer) {
		question.CallBack = true
		n.locate(ctx, id, incarnation, []string{address}, question)
	}
	return answer, address
}

// locate asks at all addresses at once, and returns the first of them at which that incarnation responds.
func (n *Node) locate(ctx context.Context, id, incarnation string, addresses []string, question joinQuestion) (joinAnswer, string) {
	if n.config.JoinDial == nil || incarnation == "" {
		return joinAnswer{}, ""
	}
	ctx, cancel := context.WithTimeout(ctx, TimingOf(n.config.ElectionTimeout).Call)
	defer cancel()
	question.Only, question.Probe = true, true
	answers := make([]chan joinAnswer, len(addresses))
	for i, address := range addresses {
		answers[i] = make(chan joinAnswer, 1)
		go func() {
			answer, _ := n.ask(ctx, address, question)
			answers[i] <- answer
		}()
	}
	found, at := joinAnswer{}, ""
	for i, address := range addresses {
		if answer := <-answers[i]; at == "" && answer.ID == id && answer.Incarnation == incarnation {
			found, at = answer, address
			cancel()
		}
	}
	return found, at
}

// probedBy handles the probe of a node that has found a conflict, or that expects a member of another cluster here.
func (n *Node) probedBy(ctx context.Context, question joinQuestion) {
	switch caller := question.introduction(); {
	case question.Peer != n.config.ID:
		return
	case n.peers.otherCluster(question.ID, caller):
		n.peers.noteClaim(question.ID, caller)
	case question.CallBack && n.core() != nil:
		n.callBack(ctx, question)
	default:
		return
	}
	if n.peers.suspended() != nil {
		n.rivals.Store(question.ID, question)
	}
}

// callBack probes the sender of a probe, which this node may not know as a member. It is repeated for each node that has suspended this
// one: that node stops calling when its cluster removes this member, but it goes on serving.
func (n *Node) callBack(ctx context.Context, question joinQuestion) {
	addresses := nonEmpty(append(n.addresses.of(question.ID), question.Address)...)
	switch answer, address := n.locate(ctx, question.ID, question.Incarnation, addresses, n.joinQuestion()); {
	case address == "":
	case n.peers.otherCluster(question.ID, question.introduction()):
		n.peers.noteClaim(question.ID, question.introduction())
	default:
		n.peers.compareHistory(answer)
	}
}

func (q joinQuestion) introduction() peerport.Introduction {
	return peerport.Introduction{Cluster: q.Cluster, Incarnation: q.Incarnation, Expects: q.Directory}
}

// ledVoters returns the voters as ID/INCARNATION, or nil while this node knows no leader.
func (n *Node) ledVoters() []string {
	if n.leaderless() {
		return nil
	}
	return n.voterNames()
}

func (n *Node) voterNames() (names []string) {
	for _, server := range n.servers() {
		if id := string(server.ID); server.Suffrage == raft.Voter {
			names = append(names, string(raftAddress(id, n.incarnationOf(id))))
		}
	}
	slices.Sort(names)
	return names
}
