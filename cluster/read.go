package cluster

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/raftnet"
	"github.com/leasehold/leasehold/fsm/seeded"
)

// Barrier returns once n.State() contains every change that any node acknowledged before the call. It can fail with ErrUnavailable or ErrClosed.
func (n *Node) Barrier(ctx context.Context) error {
	for {
		if err := n.peers.checkMayServe(); err != nil {
			return err
		}
		_, changed := n.leaders.View()
		attempt := n.barriers.join(nil)
		select {
		case <-attempt.done:
		case <-ctx.Done():
			return fmt.Errorf("read barrier: %w", ErrUnavailable)
		}
		if attempt.err == nil {
			return nil
		}
		retry := time.NewTimer(2 * retryPause)
		select {
		case <-changed:
		case <-retry.C:
		case <-n.ctx.Done():
			retry.Stop()
			return fmt.Errorf("read barrier: %w", ErrClosed)
		case <-ctx.Done():
			retry.Stop()
			return fmt.Errorf("read barrier: %w: %w", ErrUnavailable, attempt.err)
		}
		retry.Stop()
	}
}

// runBarrier gets a read index from the leader, and waits until this node has applied the log up to that index.
func (n *Node) runBarrier() (uint64, error) {
	ctx, cancel := context.WithTimeout(n.ctx, n.timing.Call)
	defer cancel()
	current, changed := n.leaders.View()
	callCtx, cancelCall := context.WithCancel(ctx)
	defer cancelCall()
	go func() { // cancel the RPC if the leader changes, because a deposed leader may never respond
		select {
		case <-changed:
			cancelCall()
		case <-callCtx.Done():
		}
	}()
	applied := n.committedLog().End.Index
	index, err := n.readIndex(callCtx, current.Leader)
	if err != nil {
		return 0, err
	}
	if index < applied && current.Leader != n.config.ID && !seeded.ReadBeforeNoop && !seeded.ReadVerifyLeader {
		n.peers.markDiverged(current.Leader, "")
	}
	if err := n.peers.DivergedFrom(current.Leader); err != nil {
		return 0, err
	}
	if seeded.AppliedIndex {
		return index, n.awaitRaftApplied(ctx, index)
	}
	return index, n.machine.WaitIndex(ctx, index)
}

// readIndex returns a log index at or above that of every change acknowledged before the call.
func (n *Node) readIndex(ctx context.Context, leader string) (uint64, error) {
	switch leader {
	case "":
		return 0, errNoLeader
	case n.config.ID:
		round := n.readIndexRounds.join(nil)
		select {
		case <-round.done:
			return round.index, round.err
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	start := time.Now()
	defer func() { n.leaderLink.observeCall(time.Since(start), n.timing.SlowCall) }()
	return n.client.readIndex(ctx, leader)
}

// runReadIndexRound confirms this node's leadership and returns a read index. Linearizability depends on the order of the steps:
//
//   - This leader has applied its no-op (OpReady) of term T, so it has applied everything that earlier leaders
//     acknowledged. Whatever is acknowledged in T has an index at or below the commit index.
//   - Then it reads the current time (start), the commit index and the voters. The applied index would not do: a follower may have
//     applied, and returned to clients, an entry that this leader has yet to apply.
//   - Then a majority of voters must respond successfully, in T, to requests sent after start. So at start no majority had left T, and no
//     other leader had acknowledged a change that this leader does not know. raft.VerifyLeader cannot prove this, because it also counts
//     responses to earlier requests.
//   - Last, this node checks that it still leads T. It counts itself in the majority, which would be wrong if it had voted for another leader.
func (n *Node) runReadIndexRound() (uint64, error) {
	term := n.lifecycle.load().term
	if seeded.ReadBeforeNoop && term == nil && n.isRaftLeader() {
		return n.raft().CommitIndex(), nil
	}
	if term == nil {
		return 0, errNotLeader
	}
	if err := n.peers.checkMayServe(); err != nil {
		return 0, err
	}
	r := n.raft()
	start := n.transport.Now()
	index := r.CommitIndex()
	voters := raftnet.Voters(r)

	ctx, cancel := context.WithTimeout(term.ctx, n.timing.Call)
	defer cancel()
	if seeded.ReadVerifyLeader {
		return n.readIndexViaVerifyLeader(ctx, index)
	}
	self := raft.ServerID(n.config.ID)
	var probeTimer *time.Timer
	for {
		acked := n.transport.AckChanged()
		if n.transport.QuorumSince(term.number, start, voters, self) {
			break
		}
		if probeTimer == nil {
			n.committer.Probe()
			probeTimer = time.NewTimer(n.config.ElectionTimeout / 10)
			defer probeTimer.Stop()
		}
		select {
		case <-acked:
		case <-probeTimer.C:
			n.committer.Probe()
			probeTimer.Reset(n.config.ElectionTimeout / 10)
		case <-ctx.Done():
			return 0, fmt.Errorf("no majority responded to the leader of term %d: %w", term.number, ErrUnavailable)
		}
	}
	if r.State() != raft.Leader || r.CurrentTerm() != term.number {
		return 0, errNotLeader
	}
	return index, nil
}

// coalescer shares one run of work among all callers that arrive before the run starts. Unlike with singleflight, a caller never joins a
// run in progress, which may have read data from before the caller's request.
type coalescer struct {
	work  func() (uint64, error)
	limit int // maximum number of concurrent runs

	mu      sync.Mutex // guards what follows
	next    *sharedRun
	running int
}

// sharedRun is one run of coalescer.work. index and err are valid once done is closed.
type sharedRun struct {
	done      chan struct{}
	callbacks []func(index uint64, err error) // called before done is closed; they must not block
	index     uint64
	err       error
}

// join subscribes to the next run, which starts after this call. callback, unless nil, is called with the result of that run.
func (g *coalescer) join(callback func(index uint64, err error)) *sharedRun {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.next == nil {
		g.next = &sharedRun{done: make(chan struct{})}
	}
	joined := g.next
	if callback != nil {
		joined.callbacks = append(joined.callbacks, callback)
	}
	g.startNext()
	return joined
}

// startNext starts the pending run, unless g.limit runs are already in progress. The caller holds the lock.
func (g *coalescer) startNext() {
	if g.next == nil || g.running >= g.limit {
		return
	}
	run := g.next
	g.next = nil
	g.running++
	go g.run(run)
}

func (g *coalescer) run(s *sharedRun) {
	s.index, s.err = g.work()
	for _, callback := range s.callbacks {
		callback(s.index, s.err)
	}
	close(s.done)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running--
	g.startNext()
}
