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
	// fasterFactor is how many times faster another disk or connection must be to count as faster. Smaller differences are treated as noise.
	fasterFactor = 3
	// meanWindow is roughly how many writes or RPCs a moving average covers. Single samples are too noisy.
	meanWindow = 16
)

// timedLog measures how long the disk takes to store entries.
type timedLog struct {
	raft.LogStore
	timing        Timing
	onStored      func(entries int, took time.Duration)
	slowWriteDone chan struct{} // signals that a slow write has completed; capacity 1

	mu                  sync.Mutex    // guards what follows
	writeStart, lastEnd time.Time     // writeStart is zero unless a write is in progress; lastEnd is when the last one completed
	mean, lastSlowWrite time.Duration // the moving average of the write latency, and the duration of the latest slow write
	slowTotal           time.Duration // total duration of recent slow writes; each fast write halves it
}

// diskLatency summarizes the recent latency of log writes.
type diskLatency struct {
	mean time.Duration // moving average, including the write in progress if that is already slow
	// lastSlowWrite is the duration of the latest slow write. It is nonzero only while the disk counts as slow, which is when recent slow writes add
	// up to Timing.Stall.
	lastSlowWrite time.Duration
	recentlySlow  bool // recent slow writes add up to at least Timing.SlowSync
}

func (l *timedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l *timedLog) StoreLogs(entries []*raft.Log) error {
	start := time.Now()
	l.mu.Lock()
	l.writeStart, l.slowTotal = start, l.recentSlowWriteTime(start)
	idleHalfLives := start.Sub(l.lastEnd).Seconds() / (2 * l.timing.WatchFor).Seconds()
	l.mean = time.Duration(float64(l.mean) * math.Exp2(-idleHalfLives)) // decay the average while the disk is idle
	l.mu.Unlock()
	err := l.LogStore.StoreLogs(entries)
	took := time.Since(start)
	l.onStored(len(entries), took)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.writeStart, l.lastEnd, l.mean = time.Time{}, start.Add(took), l.mean+(took-l.mean)/meanWindow
	if took < l.timing.SlowSync {
		l.slowTotal /= 2
		return err
	}
	l.lastSlowWrite, l.slowTotal = took, min(l.slowTotal+took, 4*l.timing.Stall)
	signal(l.slowWriteDone)
	return err
}

// recentSlowWriteTime returns the total duration of recent slow writes, or 0 if the disk has been idle for Timing.WatchFor. The caller holds the lock.
func (l *timedLog) recentSlowWriteTime(now time.Time) time.Duration {
	if l.writeStart.IsZero() && now.Sub(l.lastEnd) > l.timing.WatchFor {
		return 0
	}
	return l.slowTotal
}

func (l *timedLog) latency() diskLatency {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	latency, slowTotal := diskLatency{mean: l.mean, lastSlowWrite: l.lastSlowWrite}, l.recentSlowWriteTime(now)
	if running := now.Sub(l.writeStart); !l.writeStart.IsZero() && running >= l.timing.SlowSync {
		latency.mean, latency.lastSlowWrite, slowTotal = latency.mean+max(running-latency.mean, 0)/meanWindow, max(latency.lastSlowWrite, running), slowTotal+running
	}
	if latency.recentlySlow = slowTotal >= l.timing.SlowSync; slowTotal < l.timing.Stall {
		latency.lastSlowWrite = 0
	}
	return latency
}

// estimateSlowCommitTime estimates how long a new leader would need to commit a queued command if its disk were as slow as this node's. It returns 0
// if this node's disk is not slow.
func (n *Node) estimateSlowCommitTime() time.Duration {
	if lastSlowWrite := n.disk.latency().lastSlowWrite; lastSlowWrite > 0 {
		return n.timing.SlowSync + min(lastSlowWrite, n.timing.Stall)
	}
	return 0
}

// avoidSlowDisk runs until ctx is done. While this node's disk is slow and a majority has faster disks, it keeps the node unready and gives up leadership.
func (n *Node) avoidSlowDisk(ctx context.Context) {
	var lastTransfer time.Time
	for {
		var fasterVoters []raft.ServerID
		var recheck <-chan time.Time
		latency := n.disk.latency()
		if latency.lastSlowWrite > 0 {
			fasterVoters = n.fasterVotersIfMajority(ctx, latency.mean/fasterFactor)
		}
		if fasterVoters == nil {
			n.readiness.setSlowDisk(nil)
		} else {
			n.readiness.setSlowDisk(fmt.Errorf("the disk is slow: a sync took %s, and a majority of the voters have faster disks", latency.lastSlowWrite.Round(time.Millisecond)))
			if n.isLeaderWithPeers() && time.Since(lastTransfer) >= n.timing.YieldEvery && n.transferToFaster(ctx, fasterVoters, latency.lastSlowWrite) {
				lastTransfer = time.Now()
			}
		}
		if latency.recentlySlow {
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

// fasterVotersIfMajority returns the other ready voters whose mean fsync latency is within limit, or nil if they are not a majority. Without such a majority,
// giving up leadership would not help: commits and elections would still depend on a slow disk, and an election might never finish.
func (n *Node) fasterVotersIfMajority(ctx context.Context, limit time.Duration) (fasterVoters []raft.ServerID) {
	ctx, cancel := context.WithTimeout(ctx, n.timing.Call)
	defer cancel()
	voters := raftnet.Voters(n.raft())
	for id, resp := range n.askMembers(ctx, kindFsyncLatency, nil) {
		if id := raft.ServerID(id); len(resp.Body) == 8 && slices.Contains(voters, id) && time.Duration(binary.BigEndian.Uint64(resp.Body)) <= limit {
			fasterVoters = append(fasterVoters, id)
		}
	}
	if len(fasterVoters) <= len(voters)/2 {
		return nil
	}
	return fasterVoters
}

// transferToFaster transfers leadership to one of the faster voters. It returns false if no transfer was started.
func (n *Node) transferToFaster(ctx context.Context, fasterVoters []raft.ServerID, took time.Duration) bool {
	for _, id := range fasterVoters {
		if err := n.transfer(ctx, string(id)); !errors.Is(err, errNotApplied) {
			n.logger.Warn("the disk is slow; asked a faster member to lead", "member", id, "sync", took, "confirmed", err == nil)
			return true
		}
	}
	return false
}

// muteWhileHung is called when a disk operation starts or stops hanging. During the hang, this node sends no Raft traffic, so that the others elect a
// new leader. A leader also asks a follower to take over, which saves an election timeout. It does so only if the followers that have its whole log
// form a majority without it.
func (n *Node) muteWhileHung(hangs bool) {
	n.transport.Mute(hangs)
	if !hangs || !n.isLeaderWithPeers() {
		return
	}
	r := n.raft()
	voters, term, last := raftnet.Voters(r), r.CurrentTerm(), r.LastIndex()
	upToDate := slices.DeleteFunc(slices.Clone(voters), func(id raft.ServerID) bool { return !n.transport.Holds(id, term, last) })
	if len(upToDate) > len(voters)/2 {
		n.transport.AskToLead(upToDate[0])
	}
}

// handleFsyncLatency reports this node's mean fsync latency to a member whose disk is slow. A node that is itself slow or not ready rejects the
// request, because it should not take over clients or leadership.
func (s *server) handleFsyncLatency(reply rpc.Reply) {
	latency := s.node.disk.latency()
	if latency.lastSlowWrite > 0 || s.node.Ready() != nil {
		reply.Reject("this node is slow or not ready")
		return
	}
	reply.Done(binary.BigEndian.AppendUint64(nil, uint64(latency.mean)))
}
