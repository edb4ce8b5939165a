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
	maybeSlow chan struct{} // capacity 1: signals that the connection may be slow, which starts measureLatencies

	mu               sync.Mutex    // guards what follows
	lastCallDuration time.Duration // duration of the latest read index RPC
	slowLeader       string        // the leader's ID while it responds much more slowly than a majority of the voters; otherwise ""
	lastPeerReport   time.Time     // when a peer's report of a slow leader last triggered measureLatencies
}

// observeCall records the duration of an RPC to the leader, and triggers measureLatencies if the RPC took at least limit longer than the previous one. It tests
// the increase, not the duration, so that a leader with high but constant latency triggers only one measurement.
func (l *leaderLink) observeCall(took, limit time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if took-l.lastCallDuration >= limit {
		signal(l.maybeSlow)
	}
	l.lastCallDuration = took
}

func (l *leaderLink) setSlowLeader(leader string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slowLeader = leader
}

// replaceSlowLeader runs until ctx is done. It starts an election if a majority of the voters have a much slower connection to the leader than to each
// other.
//
// Raft alone keeps a leader as long as some heartbeats arrive, even if packet loss delays every RPC for seconds. The followers make this decision,
// because their connections to each other still work.
func (n *Node) replaceSlowLeader(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.leaderLink.maybeSlow:
			n.measureLatencies(ctx)
		}
	}
}

// measureLatencies repeatedly times RPCs to all members, and starts an election if the leader is slow. It returns when the leader changes,
// or after Timing.WatchFor without a new sign of slowness. The RPCs involve no disk I/O.
func (n *Node) measureLatencies(ctx context.Context) {
	defer n.leaderLink.setSlowLeader("")
	var leader, slowLeader string
	delays := make(map[string]time.Duration) // by member ID: exponentially decaying sum of the durations of slow RPCs
	for deadline := time.Now().Add(n.timing.WatchFor); time.Now().Before(deadline); {
		// Read this before asking the peers for their last index, so that two nodes cannot both conclude that they have the longest log.
		ownLastIndex := n.raft().LastIndex()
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
		if delays[leader] >= n.timing.Call && n.formsMajorityWith(func(id string) bool { return delays[id]*fasterFactor <= delays[leader] }) {
			slowLeader = leader
		}
		n.leaderLink.setSlowLeader(slowLeader)
		if slowLeader != "" && slowLeader == current.Leader && n.isBestCandidate(slowLeader, ownLastIndex, responses) {
			n.logger.Warn("a majority has much slower connections to the leader than to each other; standing for election", "leader", slowLeader)
			n.transport.Campaign()
			return
		}
		select {
		case <-n.leaderLink.maybeSlow:
			deadline = time.Now().Add(n.timing.WatchFor)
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
	return n.formsMajorityWith(func(id string) bool {
		body := responses[id].Body
		if len(body) < 8 || string(body[8:]) != leader {
			return false
		}
		peerLastIndex := binary.BigEndian.Uint64(body)
		return peerLastIndex < ownLastIndex || peerLastIndex == ownLastIndex && id > n.config.ID
	})
}

// formsMajorityWith reports whether this node is a voter, and forms a majority with the other voters for which include returns true.
func (n *Node) formsMajorityWith(include func(id string) bool) bool {
	voters, self := raftnet.Voters(n.raft()), raft.ServerID(n.config.ID)
	count := 0
	for _, id := range voters {
		if id == self || include(string(id)) {
			count++
		}
	}
	return slices.Contains(voters, self) && count > len(voters)/2
}

// handleSlowLeader responds to a member's latency check. reportedLeader is the leader's ID if that member finds the leader slow, and this node then
// starts measuring latencies too. The response has this node's last log index (8 bytes), followed by the leader's ID if this node also finds it slow.
func (s *server) handleSlowLeader(reportedLeader []byte, reply rpc.Reply) {
	r, l := s.node.raft(), &s.node.leaderLink
	if r == nil {
		reply.Reject("this node has not started Raft yet")
		return
	}
	l.mu.Lock()
	// Act on such reports only occasionally, or two members would keep restarting each other's measurements.
	if len(reportedLeader) > 0 && time.Since(l.lastPeerReport) >= 2*s.node.timing.WatchFor {
		l.lastPeerReport = time.Now()
		signal(l.maybeSlow)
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
