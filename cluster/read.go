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

// Barrier returns once State holds every change acknowledged anywhere before Barrier was called.
// Errors: ErrUnavailable, ErrClosed.
func (n *Node) Barrier(ctx context.Context) error {
	for {
		if err := n.peers.suspended(); err != nil {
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
		retry := time.NewTimer(2 * pause)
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

// barrier gets a read index from the leader and waits until this node's machine has applied the log up to it.
func (n *Node) barrier() (uint64, error) {
	ctx, cancel := context.WithTimeout(n.ctx, n.timing.Call)
	defer cancel()
	current, changed := n.leaders.View()
	asking, giveUp := context.WithCancel(ctx)
	defer giveUp()
	go func() { // a leader that has been replaced may never answer
		select {
		case <-changed:
			giveUp()
		case <-asking.Done():
		}
	}()
	applied := n.history().End.Index
	index, err := n.readIndex(asking, current.Leader)
	if err != nil {
		return 0, err
	}
	if index < applied && current.Leader != n.config.ID && !seeded.ReadBeforeNoop && !seeded.ReadVerifyLeader {
		n.peers.diverge(current.Leader, "")
	}
	if err := n.peers.DivergedFrom(current.Leader); err != nil {
		return 0, err
	}
	if seeded.AppliedIndex {
		return index, n.handedOver(ctx, index)
	}
	return index, n.machine.WaitIndex(ctx, index)
}

// readIndex returns an index that covers every change acknowledged before the call.
func (n *Node) readIndex(ctx context.Context, leader string) (uint64, error) {
	switch leader {
	case "":
		return 0, errNoLeader
	case n.config.ID:
		round := n.rounds.join(nil)
		select {
		case <-round.done:
			return round.index, round.err
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	began := time.Now()
	defer func() { n.leaderLink.called(time.Since(began), n.timing.SlowCall) }()
	return n.links.readIndex(ctx, leader)
}

// round is one read round of the leader. The order of its steps is what makes it a proof:
//
//   - This leader's ready command of term T has been applied here, so the machine has applied all that earlier leaders
//     acknowledged. Whatever is acknowledged in T has an index at or below the commit index.
//   - Then the round reads the clock, the commit index and the members. It takes the commit index and not the
//     machine's: a follower may have applied, and returned to clients, an entry that the machine here is about to
//     apply.
//   - Then a majority of voters must have answered, in T and with success, requests sent after that time. So no
//     majority had left T at that time, and no other leader had acknowledged a change that this leader does not know.
//     raft.VerifyLeader also counts answers to earlier requests, which proves nothing.
//   - This node counts itself, so the round checks last that it still leads T. Otherwise it would overlook its own vote
//     for another leader.
func (n *Node) round() (uint64, error) {
	term := n.life.now().term
	if seeded.ReadBeforeNoop && term == nil && n.hasBeenElected() {
		return n.core().CommitIndex(), nil
	}
	if term == nil {
		return 0, errNotLeader
	}
	if err := n.peers.suspended(); err != nil {
		return 0, err
	}
	r := n.core()
	start := n.transport.Now()
	index := r.CommitIndex()
	voters := raftnet.Voters(r)

	ctx, cancel := context.WithTimeout(term.ctx, n.timing.Call)
	defer cancel()
	if seeded.ReadVerifyLeader {
		return n.verifiedByRaft(ctx, index)
	}
	self := raft.ServerID(n.config.ID)
	var again *time.Timer
	for {
		acked := n.transport.AckChanged()
		if n.transport.QuorumSince(term.number, start, voters, self) {
			break
		}
		if again == nil {
			n.committer.Probe()
			again = time.NewTimer(n.config.ElectionTimeout / 10)
			defer again.Stop()
		}
		select {
		case <-acked:
		case <-again.C:
			n.committer.Probe()
			again.Reset(n.config.ElectionTimeout / 10)
		case <-ctx.Done():
			return 0, fmt.Errorf("no majority responded to the leader of term %d: %w", term.number, ErrUnavailable)
		}
	}
	if r.State() != raft.Leader || r.CurrentTerm() != term.number {
		return 0, errNotLeader
	}
	return index, nil
}

// gather shares one piece of work among all callers that ask before it begins. No caller joins work that has begun:
// what the work has read may be older than the caller's request.
type gather struct {
	work  func() (uint64, error)
	limit int // how many pieces of work may run at once

	mu      sync.Mutex // guards what follows
	next    *shared
	running int
}

// shared is one piece of work. index and err are valid once done is closed.
type shared struct {
	done  chan struct{}
	then  []func(index uint64, err error) // called before done is closed, must not block
	index uint64
	err   error
}

// join returns work that begins after the call. then, if given, is called at its end.
func (g *gather) join(then func(index uint64, err error)) *shared {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.next == nil {
		g.next = &shared{done: make(chan struct{})}
	}
	joined := g.next
	if then != nil {
		joined.then = append(joined.then, then)
	}
	g.begin()
	return joined
}

// begin starts the next piece of work if the limit allows. The caller holds the lock.
func (g *gather) begin() {
	if g.next == nil || g.running >= g.limit {
		return
	}
	begun := g.next
	g.next = nil
	g.running++
	go g.run(begun)
}

func (g *gather) run(s *shared) {
	s.index, s.err = g.work()
	for _, then := range s.then {
		then(s.index, s.err)
	}
	close(s.done)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running--
	g.begin()
}
