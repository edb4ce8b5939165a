package cluster

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/raftnet"
	"github.com/leasehold/leasehold/cluster/internal/rpc"
)

// leaderLink tracks the latency of a follower's connection to the leader.
type leaderLink struct {
	suspect chan struct{} // capacity 1: the connection may be slow, so measureLinks should run

	mu             sync.Mutex    // guards what follows
	lastCall       time.Duration // duration of the latest read index RPC
	slowLeader     string        // ID of the leader if it responds to this node much slower than a majority does, or ""
	lastPeerReport time.Time     // when another member's report of a slow leader last triggered a measurement
}

// observeCall records the duration of an RPC to the leader. Only an increase by limit or more triggers a measurement, so a leader with high
// but constant latency is measured only once.
func (l *leaderLink) observeCall(took, limit time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if took-l.lastCall >= limit {
		signal(l.suspect)
	}
	l.lastCall = took
}

func (l *leaderLink) setSlowLeader(leader string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slowLeader = leader
}

// avoidLossyLeader replaces the leader if a majority has much slower connections to it than to each other, until ctx is done. Raft keeps a leader as
// long as some heartbeats arrive, even if packet loss delays every RPC to it for seconds. The followers decide, since their connections work.
func (n *Node) avoidLossyLeader(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.leaderLink.suspect:
			n.measureLinks(ctx)
		}
	}
}

// measureLinks times RPCs to all members, and starts an election if the leader is slow. It returns when the leader changes, or after
// Timing.WatchFor without a new signal on leaderLink.suspect. The RPCs involve no disk I/O.
func (n *Node) measureLinks(ctx context.Context) {
	defer n.leaderLink.setSlowLeader("")
	var leader, slowLeader string
	delays := make(map[string]time.Duration) // by member ID: exponentially decaying sum of the durations of slow RPCs
	for end := time.Now().Add(n.timing.WatchFor); time.Now().Before(end); {
		ownLastIndex := n.raft().LastIndex() // read before the peers read theirs, so that a growing log cannot make two nodes campaign
		callCtx, cancel := context.WithTimeout(ctx, n.timing.Call)
		responses := n.askMembers(callCtx, kindSlowLeader, []byte(slowLeader))
		cancel()
		for id, resp := range responses {
			delays[id] -= delays[id] / meanWindow
			if took := resp.Answered.Sub(resp.Asked); took >= n.timing.SlowCall {
				delays[id] += took
			}
		}
		current, _ := n.leaders.View()
		if current.Leader == n.config.ID || leader != "" && current.Leader != "" && current.Leader != leader {
			return
		}
		if current.Leader != "" {
			leader = current.Leader
		}
		slowLeader = ""
		if delays[leader] >= n.timing.Call && n.isMajorityWith(func(id string) bool { return delays[id]*fasterFactor <= delays[leader] }) {
			slowLeader = leader
		}
		n.leaderLink.setSlowLeader(slowLeader)
		if slowLeader != "" && slowLeader == current.Leader && n.isBestCandidate(slowLeader, ownLastIndex, responses) {
			n.logger.Warn("a majority has much slower connections to the leader than to each other; standing for election", "leader", slowLeader)
			n.transport.Campaign()
			return
		}
		select {
		case <-n.leaderLink.suspect:
			end = time.Now().Add(n.timing.WatchFor)
		default:
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(n.timing.SlowCall / 4):
		}
	}
}

// isBestCandidate reports whether a majority finds the leader slow, and this node has the longest log in that majority (ties: the lowest ID).
func (n *Node) isBestCandidate(leader string, ownLastIndex uint64, responses map[string]Answer) bool {
	return n.isMajorityWith(func(id string) bool {
		body := responses[id].Body
		if len(body) < 8 || string(body[8:]) != leader {
			return false
		}
		peerLastIndex := binary.BigEndian.Uint64(body)
		return peerLastIndex < ownLastIndex || peerLastIndex == ownLastIndex && id > n.config.ID
	})
}

// isMajorityWith reports whether this node is a voter, and forms a majority with the other voters for which counts returns true.
func (n *Node) isMajorityWith(counts func(id string) bool) bool {
	voters, self := raftnet.Voters(n.raft()), raft.ServerID(n.config.ID)
	count := 0
	for _, id := range voters {
		if id == self || counts(string(id)) {
			count++
		}
	}
	return slices.Contains(voters, self) && count > len(voters)/2
}

// handleSlowLeader responds to a member's measureLinks. If that member reports a slow leader, this node starts measuring too.
func (s *server) handleSlowLeader(reportedLeader []byte, reply rpc.Reply) {
	r, l := s.node.raft(), &s.node.leaderLink
	if r == nil {
		reply.Reject("this node has not started Raft yet")
		return
	}
	l.mu.Lock()
	if len(reportedLeader) > 0 && time.Since(l.lastPeerReport) >= 2*s.node.timing.WatchFor { // so that two members do not retrigger each other forever
		l.lastPeerReport = time.Now()
		signal(l.suspect)
	}
	slowLeader := l.slowLeader
	l.mu.Unlock()
	reply.Done(binary.BigEndian.AppendUint64(nil, r.LastIndex()), []byte(slowLeader))
}

// signal wakes the receiver of a channel of capacity 1. It does nothing if a signal is already pending.
func signal(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
