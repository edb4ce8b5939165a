package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/raftnet"
	"github.com/leasehold/leasehold/cluster/internal/rpc"
)

const (
	// fasterBy is how many times faster another disk or link must be on average to count as faster. Those that are slow alike differ by less.
	fasterBy = 3
	// meanOf is about how many writes or calls make up that average. Single ones differ too much.
	meanOf = 16
)

// timedLog measures how long the disk takes to store entries.
type timedLog struct {
	raft.LogStore
	timing Timing
	stored func(entries int, took time.Duration)
	slowed chan struct{} // capacity 1: a slow write has ended

	mu           sync.Mutex    // guards what follows
	began, ended time.Time     // of the newest write; began is zero unless it is under way
	mean, slow   time.Duration // see pace
	delay        time.Duration // sum of the slow writes; each fast one halves it
}

// pace is how a disk has done lately.
type pace struct {
	mean time.Duration // moving average of the writes, with the one under way if that is slow
	slow time.Duration // the newest slow write; 0 unless the slow writes add up to Timing.Stall
	wary bool          // a slow write was recent
}

func (l *timedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l *timedLog) StoreLogs(entries []*raft.Log) error {
	began := time.Now()
	l.mu.Lock()
	l.began, l.delay = began, l.recentDelay(began)
	idle := began.Sub(l.ended).Seconds() / (2 * l.timing.WatchFor).Seconds()
	l.mean = time.Duration(float64(l.mean) * math.Exp2(-idle)) // old writes say little about the disk
	l.mu.Unlock()
	err := l.LogStore.StoreLogs(entries)
	took := time.Since(began)
	l.stored(len(entries), took)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.began, l.ended, l.mean = time.Time{}, began.Add(took), l.mean+(took-l.mean)/meanOf
	if took < l.timing.SlowSync {
		l.delay /= 2
		return err
	}
	l.slow, l.delay = took, min(l.delay+took, 4*l.timing.Stall)
	signal(l.slowed)
	return err
}

// recentDelay returns delay, or 0 if the disk has long been idle. The caller holds the lock.
func (l *timedLog) recentDelay(now time.Time) time.Duration {
	if l.began.IsZero() && now.Sub(l.ended) > l.timing.WatchFor {
		return 0
	}
	return l.delay
}

func (l *timedLog) pace() pace {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	p, delay := pace{mean: l.mean, slow: l.slow}, l.recentDelay(now)
	if running := now.Sub(l.began); !l.began.IsZero() && running >= l.timing.SlowSync {
		p.mean, p.slow, delay = p.mean+max(running-p.mean, 0)/meanOf, max(p.slow, running), delay+running
	}
	if p.wary = delay >= l.timing.SlowSync; delay < l.timing.Stall {
		p.slow = 0
	}
	return p
}

// slowCommitTime returns how long a new leader may hold a command (see returnHeldCommands) and then take to commit it, or 0 unless this
// node's disk is slow.
func (n *Node) slowCommitTime() time.Duration {
	if slow := n.disk.pace().slow; slow > 0 {
		return n.timing.SlowSync + min(slow, n.timing.Stall)
	}
	return 0
}

// avoidSlowDisk keeps clients and the leadership away from this node while its disk is slow and a majority's are faster, until ctx ends.
func (n *Node) avoidSlowDisk(ctx context.Context) {
	var yielded time.Time
	for {
		var faster []raft.ServerID
		var again <-chan time.Time
		p := n.disk.pace()
		if p.slow > 0 {
			faster = n.fasterMajority(ctx, p.mean/fasterBy)
		}
		if faster == nil {
			n.readiness.yield(nil)
		} else {
			n.readiness.yield(fmt.Errorf("the disk is slow: a sync took %s, and a majority of the voters is faster", p.slow.Round(time.Millisecond)))
			if n.leadsOthers() && time.Since(yielded) >= n.timing.YieldEvery && n.yield(ctx, faster, p.slow) {
				yielded = time.Now()
			}
		}
		if p.wary {
			again = time.After(n.timing.SlowSync / 2)
		}
		select {
		case <-ctx.Done():
			return
		case <-n.disk.slowed:
		case <-again:
		}
	}
}

// fasterMajority returns the other voters that are ready and whose mean sync is within limit, or nil if they are no majority. Without one, commits
// and elections need a slow disk anyway, and an election there may never end.
func (n *Node) fasterMajority(ctx context.Context, limit time.Duration) (faster []raft.ServerID) {
	ctx, cancel := context.WithTimeout(ctx, n.timing.Call)
	defer cancel()
	voters := raftnet.Voters(n.core())
	for id, answer := range n.askMembers(ctx, kindSyncTime, nil) {
		if id := raft.ServerID(id); len(answer.Body) == 8 && slices.Contains(voters, id) && time.Duration(binary.BigEndian.Uint64(answer.Body)) <= limit {
			faster = append(faster, id)
		}
	}
	if len(faster) <= len(voters)/2 {
		return nil
	}
	return faster
}

// yield hands the leadership to one of these voters. It returns false if no transfer began.
func (n *Node) yield(ctx context.Context, faster []raft.ServerID, took time.Duration) bool {
	for _, id := range faster {
		if err := n.transfer(ctx, string(id)); !errors.Is(err, errNotApplied) {
			n.logger.Warn("the disk is slow; asked a faster member to lead", "member", id, "sync", took, "confirmed", err == nil)
			return true
		}
	}
	return false
}

// muteWhileHung is called when a call of a store begins or ends to hang. If a majority has the whole log without this leader, it asks one
// of them to lead, which saves the wait for an election timeout.
func (n *Node) muteWhileHung(hangs bool) {
	n.transport.Mute(hangs)
	if !hangs || !n.leadsOthers() {
		return
	}
	r := n.core()
	voters, term, last := raftnet.Voters(r), r.CurrentTerm(), r.LastIndex()
	complete := slices.DeleteFunc(slices.Clone(voters), func(id raft.ServerID) bool { return !n.transport.Holds(id, term, last) })
	if len(complete) > len(voters)/2 {
		n.transport.AskToLead(complete[0])
	}
}

// syncTime answers a member whose disk is slow. A node that is slow itself or not ready refuses: it is no better place for clients or the leadership.
func (s *server) syncTime(reply rpc.Reply) {
	p := s.node.disk.pace()
	if p.slow > 0 || s.node.Ready() != nil {
		reply.Reject("this node is slow or not ready")
		return
	}
	reply.Done(binary.BigEndian.AppendUint64(nil, uint64(p.mean)))
}
