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

// leaderLink is what a follower has seen of its link to the leader.
type leaderLink struct {
	doubted chan struct{} // capacity 1: the link is worth measuring

	mu     sync.Mutex    // guards what follows
	last   time.Duration // of the newest call for a read index
	blamed string        // the leader that this node reaches much worse than a majority, or ""
	urged  time.Time     // when a member's blame last raised doubt
}

// called notes how long a call to the leader took. A rise by limit raises doubt, so a leader at a steady distance is measured once.
func (l *leaderLink) called(took, limit time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if took-l.last >= limit {
		signal(l.doubted)
	}
	l.last = took
}

func (l *leaderLink) blame(leader string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.blamed = leader
}

// avoidLossyLeader replaces a leader that a majority reaches much worse than each other, until ctx ends. Raft keeps a leader while some
// of its heartbeats arrive, though TCP's retransmissions then delay every call to it for seconds. The followers decide, since their links work.
func (n *Node) avoidLossyLeader(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.leaderLink.doubted:
			n.measureLinks(ctx)
		}
	}
}

// measureLinks calls all members repeatedly, until Timing.WatchFor has passed without new doubt or another node leads. The calls wait for no disk.
func (n *Node) measureLinks(ctx context.Context) {
	defer n.leaderLink.blame("")
	var leader, blamed string
	delays := make(map[string]time.Duration) // by member: the sum of its slow calls, in which old ones fade
	for end := time.Now().Add(n.timing.WatchFor); time.Now().Before(end); {
		own := n.core().LastIndex() // before the others read theirs, so that two do not both stand while the log grows
		asking, cancel := context.WithTimeout(ctx, n.timing.Call)
		answers := n.askMembers(asking, kindBlame, []byte(blamed))
		cancel()
		for id, answer := range answers {
			delays[id] -= delays[id] / meanOf
			if took := answer.Answered.Sub(answer.Asked); took >= n.timing.SlowCall {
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
		blamed = ""
		if delays[leader] >= n.timing.Call && n.isMajorityWith(func(id string) bool { return delays[id]*fasterBy <= delays[leader] }) {
			blamed = leader
		}
		n.leaderLink.blame(blamed)
		if blamed != "" && blamed == current.Leader && n.isFirstToBlame(blamed, own, answers) {
			n.logger.Warn("a majority has much slower connections to the leader than to each other; standing for election", "leader", blamed)
			n.transport.Campaign()
			return
		}
		select {
		case <-n.leaderLink.doubted:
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

// isFirstToBlame reports whether a majority blames the leader, and this node has the longest log among them, or the lowest ID among equals.
func (n *Node) isFirstToBlame(leader string, own uint64, answers map[string]Answer) bool {
	return n.isMajorityWith(func(id string) bool {
		body := answers[id].Body
		if len(body) < 8 || string(body[8:]) != leader {
			return false
		}
		theirs := binary.BigEndian.Uint64(body)
		return theirs < own || theirs == own && id > n.config.ID
	})
}

// isMajorityWith reports whether this node is a voter, and a majority together with the other voters that count.
func (n *Node) isMajorityWith(counts func(id string) bool) bool {
	voters, self := raftnet.Voters(n.core()), raft.ServerID(n.config.ID)
	count := 0
	for _, id := range voters {
		if id == self || counts(string(id)) {
			count++
		}
	}
	return slices.Contains(voters, self) && count > len(voters)/2
}

// blame answers a member's measureLinks. If that member blames a leader, this node measures too.
func (s *server) blame(theirs []byte, reply rpc.Reply) {
	r, l := s.node.core(), &s.node.leaderLink
	if r == nil {
		reply.Reject("this node has not started Raft yet")
		return
	}
	l.mu.Lock()
	if len(theirs) > 0 && time.Since(l.urged) >= 2*s.node.timing.WatchFor { // otherwise two members would keep each other measuring
		l.urged = time.Now()
		signal(l.doubted)
	}
	blamed := l.blamed
	l.mu.Unlock()
	reply.Done(binary.BigEndian.AppendUint64(nil, r.LastIndex()), []byte(blamed))
}

// signal wakes the receiver of a channel of capacity 1. It does nothing if the channel holds a token already.
func signal(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
