package serve

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/cluster"
)

// electorate holds the methods of a cluster node that an election needs.
type electorate interface {
	Summary() cluster.Status
	LeaderChanged() <-chan struct{}
	AskMembers(ctx context.Context, question string) map[string]cluster.Answer
}

// election tells a change of leader from the isolation of this node. The node is not ready in either case, but only an isolated node
// should lose its clients: moving thousands of them takes longer than an election, and takes the CPU time that Raft needs.
//
// It affects only how long requests and connections wait, never their results.
type election struct {
	node    electorate
	timing  cluster.Timing
	newTerm func() // called by run
	until   atomic.Pointer[time.Time]
	wanted  chan struct{} // capacity 1: inProgress was called, so the node is not ready
}

func newElection(node electorate, timing cluster.Timing, newTerm func()) *election {
	return &election{node: node, timing: timing, newTerm: newTerm, wanted: make(chan struct{}, 1)}
}

// inProgress reports whether this node has recently seen a new term, or a majority of voters that does not serve clients either.
func (e *election) inProgress() bool {
	select {
	case e.wanted <- struct{}{}:
	default:
	}
	until := e.until.Load()
	return until != nil && time.Now().Before(*until)
}

// run observes the node until ctx ends. It asks the other members only while the node has no leader or is not ready. While the node
// serves, it sleeps until the leader changes or its result is wanted.
func (e *election) run(ctx context.Context) {
	ticker := time.NewTicker(e.timing.CheckEvery / 2)
	defer ticker.Stop()
	term, timeout := e.node.Summary().Term, e.timing.CheckEvery
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		changed := e.node.LeaderChanged()
		own := e.node.Summary()
		electing := own.Term != term // with pre-vote, an isolated node stays in its term
		if term = own.Term; electing {
			e.newTerm()
		}
		switch {
		case serves(own):
			timeout = e.timing.CheckEvery
		case !electing:
			majority, better := e.ask(ctx, own, timeout)
			electing = majority && !better
			if !majority { // a frozen member takes the whole timeout, so only a slow network gets a long one
				timeout = min(2*timeout, e.timing.CheckTimeout)
			}
		}
		if electing {
			e.until.Store(new(time.Now().Add(2 * e.timing.Call))) // for two attempts at a read barrier
		}
		if serves(own) {
			select {
			case <-ctx.Done():
			case <-changed:
			case <-e.wanted:
			case <-time.After(e.timing.ReadyEvery): // a new term can have the same leader
			}
		}
	}
}

// awaitAlone returns when no other member serves clients, or ctx ends. Once one has served, it allows for an election.
func (e *election) awaitAlone(ctx context.Context) {
	var served time.Time
	for ctx.Err() == nil {
		if _, better := e.ask(ctx, e.node.Summary(), e.timing.CheckTimeout); better {
			served = time.Now()
		} else if time.Since(served) >= e.timing.Patience {
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(e.timing.CheckEvery):
		}
	}
}

// ask reports whether a majority of voters responds in time, and whether another member serves clients.
func (e *election) ask(ctx context.Context, own cluster.Status, timeout time.Duration) (majority, better bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answers := e.node.AskMembers(ctx, askServing)
	voters, reached := 0, 0
	for _, member := range own.Members {
		var serving bool
		answer, asked := answers[member.ID]
		responded := asked && answer.Err == nil && json.Unmarshal(answer.Body, &serving) == nil
		better = better || serving
		if member.Voter {
			voters++
			if responded || member.ID == own.ID {
				reached++
			}
		}
	}
	return 2*reached > voters, better
}

// serves reports whether a node is a good place for clients. A node stays ready for a while after it has lost its leader.
func serves(s cluster.Status) bool { return s.Ready && s.Leader != "" }
