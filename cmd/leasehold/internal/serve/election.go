package serve

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/tick"
)

// electionNode is the subset of cluster.Node that electionObserver uses.
type electionNode interface {
	Summary() cluster.Status
	LeaderChanged() <-chan struct{}
	AskMembers(ctx context.Context, question string) map[string]cluster.Answer
}

// electionObserver distinguishes a Raft election from a network partition that isolates this node. The node is not ready in either case,
// but only an isolated node should disconnect its clients: reconnecting thousands of them takes longer than an election, and uses CPU time
// that Raft needs. The observer affects only how long requests and connections wait, never their results.
type electionObserver struct {
	node          electionNode
	timing        cluster.Timing
	onNewTerm     func()                    // called by run when the Raft term changes
	electingUntil atomic.Pointer[time.Time] // inProgress returns true until this time
	wakeup        chan struct{}             // capacity 1; inProgress wakes run, because it is only called when the node is not ready
}

func newElectionObserver(node electionNode, timing cluster.Timing, onNewTerm func()) *electionObserver {
	return &electionObserver{node: node, timing: timing, onNewTerm: onNewTerm, wakeup: make(chan struct{}, 1)}
}

// inProgress reports whether this node has recently seen a new term, or has reached a majority of voters and found no member serving clients.
func (e *electionObserver) inProgress() bool {
	select {
	case e.wakeup <- struct{}{}:
	default:
	}
	until := e.electingUntil.Load()
	return until != nil && time.Now().Before(*until)
}

// run observes the node until ctx is canceled. It probes the other members only while this node has no leader or is not ready. Otherwise,
// it sleeps until the leader changes, inProgress is called, or ReadyEvery has passed.
func (e *electionObserver) run(ctx context.Context) {
	ticker := time.NewTicker(e.timing.CheckEvery / 2)
	defer ticker.Stop()
	term, timeout := e.node.Summary().Term, e.timing.CheckEvery
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		leaderChanged := e.node.LeaderChanged()
		status := e.node.Summary()
		electing := status.Term != term // with pre-vote, an isolated node stays in its term
		if term = status.Term; electing {
			e.onNewTerm()
		}
		switch {
		case isServing(status):
			timeout = e.timing.CheckEvery
		case !electing:
			majorityReachable, peerServing := e.probePeers(ctx, status, timeout)
			electing = majorityReachable && !peerServing
			if !majorityReachable { // raise the timeout only for a slow network: with one hung member, every probe lasts the full timeout
				timeout = min(2*timeout, e.timing.CheckTimeout)
			}
		}
		if electing {
			e.electingUntil.Store(new(time.Now().Add(2 * e.timing.Call))) // long enough for two read barrier attempts
		}
		if isServing(status) {
			select {
			case <-ctx.Done():
			case <-leaderChanged:
			case <-e.wakeup:
			case <-tick.Next(e.timing.ReadyEvery): // a new term can have the same leader
			}
		}
	}
}

// waitUntilNoPeerServes blocks until no other member serves clients, or ctx is canceled. If a member was serving earlier, it keeps probing
// for timing.Patience after that, in case the members are only electing a leader.
func (e *electionObserver) waitUntilNoPeerServes(ctx context.Context) {
	var lastPeerServing time.Time
	for ctx.Err() == nil {
		if _, peerServing := e.probePeers(ctx, e.node.Summary(), e.timing.CheckTimeout); peerServing {
			lastPeerServing = time.Now()
		} else if time.Since(lastPeerServing) >= e.timing.Patience {
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(e.timing.CheckEvery):
		}
	}
}

// probePeers reports whether a majority of voters (counting this node) responds within timeout, and whether another member serves clients.
func (e *electionObserver) probePeers(ctx context.Context, status cluster.Status, timeout time.Duration) (majorityReachable, peerServing bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	responses := e.node.AskMembers(ctx, queryServing)
	voters, reached := 0, 0
	for _, member := range status.Members {
		var serving bool
		response, asked := responses[member.ID]
		responded := asked && response.Err == nil && json.Unmarshal(response.Body, &serving) == nil
		peerServing = peerServing || serving
		if member.Voter {
			voters++
			if responded || member.ID == status.ID {
				reached++
			}
		}
	}
	return 2*reached > voters, peerServing
}

// isServing reports whether a node can serve clients. Ready alone is not enough: a node stays ready for a while after losing its leader.
func isServing(s cluster.Status) bool { return s.Ready && s.Leader != "" }
