package committer

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/raftnet"
	"github.com/leasehold/leasehold/cluster/internal/rpc"
	"github.com/leasehold/leasehold/cluster/internal/vary"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/seeded"
)

// maxEntries bounds the log entries that wait for a quorum at once. Meanwhile further groups gather. With two at a time
// each would carry half as much, and an entry costs the same whatever is in it.
const maxEntries = 1

// group is a batch of commands that one node sent to the leader, encoded one after the other.
type group struct {
	payload []byte
	count   int
	done    func(index uint64, results []fsm.Result, err error)
}

// Config connects a Committer to its node.
type Config struct {
	ID        string            // of the node
	Raft      func() *raft.Raft // called only once the node has been elected
	Machine   *fsm.Machine
	Transport *raftnet.Transport
	Entry     func(commands int) // called for each log entry

	MaxEntry   int // bytes of one group; a log entry holds up to four times as many
	MaxWaiting int // bytes of the groups that wait
	Vary       vary.Func
}

// Committer batches the groups that reach this node while it leads into log entries.
type Committer struct {
	config   Config
	notifier notifier
	entering chan dispatched // its capacity exceeds the entries in flight, so that dispatch does not block
	stopping chan struct{}
	stopped  chan struct{} // closed when Run has returned

	mu       sync.Mutex // guards what follows
	mode     commitMode
	pauses   int  // calls of Pause that have not resumed
	draining bool // Drain has been called: no further group is accepted
	waiting  []group
	bytes    int // of waiting
	count    int // commands in waiting
	entries  int // log entries that Raft has not answered yet
	batching batching
}

type commitMode int

const (
	refusing commitMode = iota // this node does not lead
	holding                    // it was elected but is not ready yet: groups wait
	taking                     // it is ready
)

type dispatched struct {
	groups []group
	future raft.ApplyFuture
}

// count returns how many commands the entry holds.
func (d *dispatched) count() int {
	count := 0
	for _, g := range d.groups {
		count += g.count
	}
	return count
}

// New returns a Committer that refuses groups. The caller starts Run.
func New(config Config) *Committer {
	c := &Committer{config: config, entering: make(chan dispatched, 64), stopping: make(chan struct{}), stopped: make(chan struct{})}
	c.notifier.config, c.batching.vary = &c.config, config.Vary
	return c
}

// Hold makes groups wait: the node was elected, but is not ready to lead.
func (c *Committer) Hold() { c.set(holding) }

// Lead takes groups, and sends the commit index to the followers as the leader of term until ctx ends.
func (c *Committer) Lead(ctx context.Context, term uint64) {
	c.notifier.start(ctx, term)
	c.set(taking)
	c.notifier.committed()
}

// Refuse rejects the groups that wait, and further ones: the node does not lead.
func (c *Committer) Refuse() { c.set(refusing) }

// Pause makes groups wait and Commit fail, whatever the mode, until resume is called.
func (c *Committer) Pause() (resume func()) {
	add := func(pauses int) {
		c.mu.Lock()
		c.pauses += pauses
		c.mu.Unlock()
		c.flush()
	}
	add(1)
	return func() { add(-1) }
}

// Idle reports whether Raft has answered all entries.
func (c *Committer) Idle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entries == 0
}

// Probe makes every follower answer a request sent after this call.
func (c *Committer) Probe() { c.notifier.probe() }

// Hurry makes a follower learn at once of all that is committed now.
func (c *Committer) Hurry(id string) { c.notifier.hurry(raft.ServerID(id)) }

// Notice returns what a follower needs to apply the entry at index, for the answer to its commands. If the follower is not known to
// hold that entry, a probe follows as soon as it does.
func (c *Committer) Notice(id string, index uint64) raftnet.Notice {
	notice := c.notifier.notice(raft.ServerID(id))
	if notice.Index < index {
		c.Hurry(id)
		return raftnet.Notice{}
	}
	return notice
}

// Submit queues count encoded commands for the log. It calls done once, possibly before it returns, with the index of
// their entry and their results, or with rpc.ErrNotApplied or rpc.ErrUncertain. done must not block.
func (c *Committer) Submit(commands []byte, count int, done func(index uint64, results []fsm.Result, err error)) {
	g := group{payload: commands, count: count, done: done}
	c.mu.Lock()
	if c.mode == refusing || c.draining || c.bytes > c.config.MaxWaiting {
		c.mu.Unlock()
		g.done(0, nil, rpc.ErrNotApplied)
		return
	}
	c.waiting = append(c.waiting, g)
	c.bytes += len(g.payload)
	c.count += g.count
	c.mu.Unlock()
	c.flush()
}

// Commit commits commands of the leader itself, in an entry of their own. It works in any mode until Drain, and does not wait for other entries.
func (c *Committer) Commit(ctx context.Context, commands ...fsm.Command) (index uint64, err error) {
	index, _, err = c.CommitResults(ctx, commands...)
	return index, err
}

// CommitResults is Commit, and also returns the result of each command.
func (c *Committer) CommitResults(ctx context.Context, commands ...fsm.Command) (index uint64, results []fsm.Result, err error) {
	g := group{count: len(commands)}
	for i := range commands {
		g.payload = fsm.AppendCommand(g.payload, &commands[i])
	}
	type answer struct {
		index   uint64
		results []fsm.Result
		err     error
	}
	answered := make(chan answer, 1)
	g.done = func(index uint64, results []fsm.Result, err error) { answered <- answer{index, results, err} }
	c.mu.Lock()
	if c.draining {
		c.mu.Unlock()
		return 0, nil, fmt.Errorf("%w: %w", rpc.ErrNotApplied, raft.ErrRaftShutdown)
	}
	if c.pauses > 0 { // one more entry would cost the successor its election
		c.mu.Unlock()
		return 0, nil, fmt.Errorf("%w: %w", rpc.ErrNotApplied, raft.ErrLeadershipTransferInProgress)
	}
	c.entries++
	c.mu.Unlock()
	c.dispatch([]group{g})
	select {
	case a := <-answered:
		return a.index, a.results, a.err
	case <-ctx.Done():
		return 0, nil, ctx.Err()
	}
}

// set changes the mode. When this node stops leading, set refuses the groups that wait.
func (c *Committer) set(mode commitMode) {
	c.mu.Lock()
	c.mode = mode
	var refused []group
	if mode == refusing {
		refused, c.waiting, c.bytes, c.count = c.waiting, nil, 0, 0
	}
	c.mu.Unlock()
	for _, g := range refused {
		g.done(0, nil, rpc.ErrNotApplied)
	}
	c.flush()
}

// flush turns waiting groups into log entries as far as mode, maxEntries and batching allow.
func (c *Committer) flush() {
	for {
		c.mu.Lock()
		if c.mode != taking || c.pauses > 0 || len(c.waiting) == 0 || c.entries >= vary.Constant(c.config.Vary, "maxEntries", maxEntries, 1) {
			c.mu.Unlock()
			return
		}
		if wait := c.batching.wait(c.count, time.Now()); wait > 0 {
			c.batching.later(wait, c.flush)
			c.mu.Unlock()
			return
		}
		size, taken := 0, 0
		for _, g := range c.waiting {
			if taken > 0 && size+len(g.payload) > 4*c.config.MaxEntry {
				break
			}
			size += len(g.payload)
			c.count -= g.count
			taken++
		}
		groups := c.waiting[:taken:taken]
		c.waiting = c.waiting[taken:]
		if len(c.waiting) == 0 {
			c.waiting = nil
		}
		c.bytes -= size
		c.entries++
		c.mu.Unlock()
		if seeded.AckEarly {
			c.dispatchUnawaited(groups)
			continue
		}
		c.dispatch(groups)
	}
}

// dispatch passes one log entry with these groups to Raft. The caller has counted the entry in entries. dispatch does
// not block, because the library's queue is longer than maxEntries.
func (c *Committer) dispatch(groups []group) {
	size, count := 1, 0
	for _, g := range groups {
		size += len(g.payload)
		count += g.count
	}
	entry := append(make([]byte, 0, size), fsm.EntryHeader)
	for _, g := range groups {
		entry = append(entry, g.payload...)
	}
	c.config.Entry(count)
	c.entering <- dispatched{groups: groups, future: c.config.Raft().ApplyLog(raft.Log{Data: entry}, 0)}
}

// Run waits for the entries in the order of their dispatch and answers their groups, until the committer is closed.
// Wait for Run only with a deadline: if a disk hangs, a future may never return.
func (c *Committer) Run() {
	defer close(c.stopped)
	for {
		var d dispatched
		select {
		case <-c.stopping:
			return
		case d = <-c.entering:
		}
		err := d.future.Error()
		var results []fsm.Result
		if err == nil {
			c.notifier.committed()
			results, err = resultsOf(d)
		} else {
			err = fmt.Errorf("%w: %w", Certainty(err), err)
		}
		index := d.future.Index()
		for _, g := range d.groups {
			if err != nil {
				g.done(0, nil, err)
				continue
			}
			g.done(index, results[:g.count:g.count], nil)
			results = results[g.count:]
		}
		c.mu.Lock()
		c.batching.ended(d.count(), c.count, time.Now())
		c.entries--
		c.mu.Unlock()
		c.flush()
	}
}

func resultsOf(d dispatched) ([]fsm.Result, error) {
	count := d.count()
	results, ok := d.future.Response().([]fsm.Result)
	if !ok || len(results) != count {
		return nil, fmt.Errorf("%w: internal error: the state machine returned a %T that does not have one result for each of the %d commands", rpc.ErrUncertain, d.future.Response(), count)
	}
	return results, nil
}

// Certainty returns rpc.ErrNotApplied if an error of Raft proves that an entry was not and will not be applied, and
// rpc.ErrUncertain otherwise. Only a refusal before the entry was appended is proof: Raft also returns ErrRaftShutdown and
// ErrLeadershipLost for committed entries.
func Certainty(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrEnqueueTimeout):
		return rpc.ErrNotApplied
	}
	return rpc.ErrUncertain
}

// idle reports whether no group waits and Raft has answered every entry.
func (c *Committer) idle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entries == 0 && len(c.waiting) == 0
}

// Drain rejects all further commands, and waits until the committer is idle, for at most limit. A leader that has lost its quorum fails
// its entries once it notices. Call Drain before Raft stops, because Raft never completes an entry that is still in one of its queues.
func (c *Committer) Drain(limit time.Duration) {
	c.mu.Lock()
	c.draining = true
	c.mu.Unlock()
	for deadline := time.Now().Add(limit); !c.idle() && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
}

// Close ends Run. Raft and its transport must have stopped: Raft never answers the entries that are left, and the done functions of
// their groups are never called.
func (c *Committer) Close() {
	c.notifier.tasks.Wait()
	close(c.stopping)
	select {
	case <-c.stopped:
	case <-time.After(100 * time.Millisecond):
	}
}
