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
	// fasterFactor is how many times faster another disk or connection must be to count as faster. Equally slow ones differ by less than this.
	fasterFactor = 3
	// meanWindow is roughly how many writes or RPCs a moving average covers. Single samples are too noisy.
	meanWindow = 16
)

// timedLog measures how long the disk takes to store entries.
type timedLog struct {
	raft.LogStore
	timing        Timing
	stored        func(entries int, took time.Duration)
	slowWriteDone chan struct{} // capacity 1: a slow write has completed

	mu                  sync.Mutex    // guards what follows
	writeStart, lastEnd time.Time     // writeStart is zero unless a write is in progress; lastEnd is when the last one completed
	mean, slow          time.Duration // see diskLatency
	delay               time.Duration // total duration of recent slow writes; each fast write halves it
}

// diskLatency summarizes the recent latency of log writes.
type diskLatency struct {
	mean         time.Duration // moving average, including the write in progress if that is already slow
	slow         time.Duration // duration of the latest slow write; 0 unless the slow writes add up to Timing.Stall
	recentlySlow bool          // recent slow writes add up to at least Timing.SlowSync
}

func (l *timedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l *timedLog) StoreLogs(entries []*raft.Log) error {
	start := time.Now()
	l.mu.Lock()
	l.writeStart, l.delay = start, l.recentDelay(start)
	idle := start.Sub(l.lastEnd).Seconds() / (2 * l.timing.WatchFor).Seconds()
	l.mean = time.Duration(float64(l.mean) * math.Exp2(-idle)) // decay the average while the disk is idle
	l.mu.Unlock()
	err := l.LogStore.StoreLogs(entries)
	took := time.Since(start)
	l.stored(len(entries), took)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.writeStart, l.lastEnd, l.mean = time.Time{}, start.Add(took), l.mean+(took-l.mean)/meanWindow
	if took < l.timing.SlowSync {
		l.delay /= 2
		return err
	}
	l.slow, l.delay = took, min(l.delay+took, 4*l.timing.Stall)
	signal(l.slowWriteDone)
	return err
}

// recentDelay returns delay, or 0 if the disk has long been idle. The caller holds the lock.
func (l *timedLog) recentDelay(now time.Time) time.Duration {
	if l.writeStart.IsZero() && now.Sub(l.lastEnd) > l.timing.WatchFor {
		return 0
	}
	return l.delay
}

func (l *timedLog) latency() diskLatency {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	p, delay := diskLatency{mean: l.mean, slow: l.slow}, l.recentDelay(now)
	if running := now.Sub(l.writeStart); !l.writeStart.IsZero() && running >= l.timing.SlowSync {
		p.mean, p.slow, delay = p.mean+max(running-p.mean, 0)/meanWindow, max(p.slow, running), delay+running
	}
	if p.recentlySlow = delay >= l.timing.SlowSync; delay < l.timing.Stall {
		p.slow = 0
	}
	return p
}

// slowCommitTime returns the time that a new leader may need to queue a command (see returnHeldCommands) and then commit it on a slow disk.
// It returns 0 unless this node's disk is slow.
func (n *Node) slowCommitTime() time.Duration {
	if slow := n.disk.latency().slow; slow > 0 {
		return n.timing.SlowSync + min(slow, n.timing.Stall)
	}
	return 0
}

// avoidSlowDisk makes this node unready and transfers its leadership while its disk is slow and a majority has faster disks, until ctx is done.
func (n *Node) avoidSlowDisk(ctx context.Context) {
	var lastTransfer time.Time
	for {
		var faster []raft.ServerID
		var recheck <-chan time.Time
		p := n.disk.latency()
		if p.slow > 0 {
			faster = n.fasterMajority(ctx, p.mean/fasterFactor)
		}
		if faster == nil {
			n.readiness.setSlowDisk(nil)
		} else {
			n.readiness.setSlowDisk(fmt.Errorf("the disk is slow: a sync took %s, and a majority of the voters has faster disks", p.slow.Round(time.Millisecond)))
			if n.leadsOthers() && time.Since(lastTransfer) >= n.timing.YieldEvery && n.transferToFaster(ctx, faster, p.slow) {
				lastTransfer = time.Now()
			}
		}
		if p.recentlySlow {
			recheck = time.After(n.timing.SlowSync / 2)
		}
		select {
		case <-ctx.Done():
			return
		case <-n.disk.slowWriteDone:
		case <-recheck:
		}
	}
}

// fasterMajority returns the other ready voters whose mean fsync latency is within limit, or nil if they are not a majority. Without such a
// majority, commits and elections depend on a slow disk anyway, and an election might never finish.
func (n *Node) fasterMajority(ctx context.Context, limit time.Duration) (faster []raft.ServerID) {
	ctx, cancel := context.WithTimeout(ctx, n.timing.Call)
	defer cancel()
	voters := raftnet.Voters(n.raft())
	for id, resp := range n.askMembers(ctx, kindSyncTime, nil) {
		if id := raft.ServerID(id); len(resp.Body) == 8 && slices.Contains(voters, id) && time.Duration(binary.BigEndian.Uint64(resp.Body)) <= limit {
			faster = append(faster, id)
		}
	}
	if len(faster) <= len(voters)/2 {
		return nil
	}
	return faster
}

// transferToFaster transfers leadership to one of the faster voters. It returns false if no transfer was started.
func (n *Node) transferToFaster(ctx context.Context, faster []raft.ServerID, took time.Duration) bool {
	for _, id := range faster {
		if err := n.transfer(ctx, string(id)); !errors.Is(err, errNotApplied) {
			n.logger.Warn("the disk is slow; asked a faster member to lead", "member", id, "sync", took, "confirmed", err == nil)
			return true
		}
	}
	return false
}

// muteWhileHung is called when a store operation starts or stops hanging, and suppresses this node's Raft traffic meanwhile. If this node
// leads and a majority without it has the whole log, it asks one of those voters to take over, which saves an election timeout.
func (n *Node) muteWhileHung(hangs bool) {
	n.transport.Mute(hangs)
	if !hangs || !n.leadsOthers() {
		return
	}
	r := n.raft()
	voters, term, last := raftnet.Voters(r), r.CurrentTerm(), r.LastIndex()
	upToDate := slices.DeleteFunc(slices.Clone(voters), func(id raft.ServerID) bool { return !n.transport.Holds(id, term, last) })
	if len(upToDate) > len(voters)/2 {
		n.transport.AskToLead(upToDate[0])
	}
}

// handleSyncTime reports this node's mean fsync latency to a member whose disk is slow. A node that is itself slow or not ready rejects the
// request, because it should not take over clients or leadership.
func (s *server) handleSyncTime(reply rpc.Reply) {
	p := s.node.disk.latency()
	if p.slow > 0 || s.node.Ready() != nil {
		reply.Reject("this node is slow or not ready")
		return
	}
	reply.Done(binary.BigEndian.AppendUint64(nil, uint64(p.mean)))
}
