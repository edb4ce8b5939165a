package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/changefeed"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
)

func trialKey(name string) fsm.Key { return fsm.Key{Resource: "leases", Namespace: "sim", Name: name} }

// fleeting is the only key that clients delete.
var (
	fleeting  = trialKey("fleeting")
	trialKeys = []fsm.Key{trialKey("a"), trialKey("b"), trialKey("c"), fleeting}
)

// callNodes starts reads and writes at random nodes until the round ends. No call waits for another.
func (t *trial) callNodes(round context.Context) {
	for sleep(round, time.Duration(rand.ExpFloat64()*float64(t.plan.CallEvery))) {
		do := t.write
		switch rand.N(8) {
		case 0, 1:
			do = t.read
		case 2:
			do = t.writeToFullStore
		}
		t.tasks.Go(func() { _ = t.call(t.anyNode(), spread(rand.Float64(), 50*ms, 2*time.Second), do) })
	}
}

// call calls a node's process, if it has one. The error only says that the call did not succeed.
func (t *trial) call(id string, timeout time.Duration, do func(context.Context, *process) error) error {
	p := t.bed.enter(id)
	if p == nil {
		return errRefused
	}
	defer p.requests.Done()
	if p.node == nil {
		return errRefused
	}
	ctx, cancel := context.WithTimeout(p.ctx, timeout)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()
	return do(ctx, p)
}

func (t *trial) write(ctx context.Context, p *process) error {
	return t.writeThrough(ctx, p, p.node.Propose)
}

// leaked fills the quota of writeToFullStore. Its reserve has room for trialKeys, unless their values are long.
var leaked = &fsm.Object{Key: fsm.Key{Resource: "leases", Namespace: "leak", Name: "all"}, Data: make([]byte, 144<<10)}

// fullNode is a node whose state seems to include leaked.
type fullNode struct{ *cluster.Node }

func (n fullNode) State() *fsm.State { return n.Node.State().With(leaked) }

func (t *trial) writeToFullStore(ctx context.Context, p *process) error {
	quota := store.NewQuota(fullNode{p.node}, leaked.Size(), func(*fsm.Object, *fsm.Command) bool { return false })
	return t.writeThrough(ctx, p, func(ctx context.Context, command fsm.Command) (fsm.Result, error) {
		result, err := quota.Propose(ctx, command)
		if errors.Is(err, store.ErrQuota) {
			t.reach(quotaExceeded)
		} else if result.Outcome == fsm.Accepted && command.Op == fsm.OpCreate {
			t.reach(reserveUsed)
		}
		return result, err
	})
}

// writeThrough creates, updates or deletes an object. Each command has a value of its own, by which the oracle recognizes it.
func (t *trial) writeThrough(ctx context.Context, p *process, propose func(context.Context, fsm.Command) (fsm.Result, error)) error {
	value := fmt.Sprint("write-", t.writes.Add(1))
	if rand.N(16) == 0 {
		value += strings.Repeat(" ", rand.N(2*sector))
	}
	command := fsm.Command{Op: fsm.OpUpdate, Key: trialKeys[rand.N(len(trialKeys))], Object: []byte(value)}
	switch current := p.node.State().Get(command.Key); {
	case current == nil:
		command.Op, command.UID = fsm.OpCreate, "uid"
	case command.Key == fleeting:
		command.Op = fsm.OpDelete
	case rand.N(3) == 0:
		command.Expect.Revision = current.Revision
	}
	before := t.oracle.known()
	result, err := propose(ctx, command)
	t.count("operations")
	if p.dead() || errors.Is(err, cluster.ErrUnknownOutcome) {
		t.count("operations.info")
		return cluster.ErrUnknownOutcome
	}
	t.note(p.id, "answers", strings.TrimSpace(value), command.Key.Name, result, err)
	t.blame(p, t.oracle.wrote(before, command, result))
	if err == nil && result.Outcome != fsm.Accepted {
		return fmt.Errorf("a write was rejected: %v", result.Outcome)
	}
	return err
}

// writeWatched returns nil if a write is accepted, and a watch that was waiting at the same node wakes up.
func (t *trial) writeWatched(ctx context.Context, p *process) error {
	cursor, written := p.node.State().Revision(), make(chan error, 1)
	go func() { written <- t.write(ctx, p) }()
	reached, err := t.follow(ctx, p, cursor, cursor+1)
	if err == nil && reached == cursor {
		err = errors.New("a watch delivered no event after a write")
	}
	return cmp.Or(<-written, err)
}

// read reads the whole state behind a read barrier.
func (t *trial) read(ctx context.Context, p *process) error {
	before := t.oracle.known()
	t.count("operations")
	defer t.expectLeaderNews(p)()
	if err := p.node.Barrier(ctx); err != nil {
		return err
	}
	state := p.node.State()
	if p.dead() {
		return errReset
	}
	t.formed.Store(true)
	t.blame(p, t.oracle.read(before, state))
	return nil
}

// expectLeaderNews returns a function that fails the trial if the node's leader has changed meanwhile without a signal from LeaderChanged.
func (t *trial) expectLeaderNews(p *process) (check func()) {
	changed := p.node.LeaderChanged()
	leader := p.node.Summary().Leader
	return func() {
		if p.dead() || p.node.Summary().Leader == leader {
			return
		}
		select {
		case <-changed:
			t.reach(leaderSignalled)
		default:
			t.blame(p, errors.New("the leader changed, but no leader-change notification was sent"))
		}
	}
}

// knowsMembers returns an error unless a node has the members of the last change that any node has applied.
func (t *trial) knowsMembers(_ context.Context, p *process) error {
	status := p.node.Summary()
	if status.AgreedIndex > 0 {
		t.reach(replicasCompared)
	}
	if t.node(p.id).flags.join != nil {
		t.reach(memberJoined)
	}
	return t.oracle.hasMembers(status.Members)
}

// watch follows all changes until the trial ends, as an informer does: it resumes at any node, and lists after an expiry.
func (t *trial) watch() {
	cursor := uint64(fsm.FirstRevision)
	for sleep(t.ctx, 50*ms) {
		_ = t.call(t.anyNode(), spread(rand.Float64(), 200*ms, 3*time.Second), func(ctx context.Context, p *process) (err error) {
			if err = p.node.Ready(); err == nil {
				cursor, err = t.follow(ctx, p, cursor, math.MaxUint64)
			}
			if errors.Is(err, fsm.ErrExpired) {
				if cursor > fsm.FirstRevision {
					t.reach(watchExpired)
				}
				cursor = max(cursor, p.node.State().Revision())
			}
			return err
		})
	}
}

// follow reads the changes after cursor from one node, at least up to until, and returns the last one's revision.
func (t *trial) follow(ctx context.Context, p *process, cursor, until uint64) (uint64, error) {
	end, _ := ctx.Deadline()
	reader := changefeed.New(variedNode{p.node, t}).Read(changefeed.Interest{Resource: fleeting.Resource}, cursor, end, func() {})
	defer reader.Close()
	for cursor < until {
		events, err := reader.Next()
		if p.dead() {
			return cursor, errReset
		}
		if err != nil {
			return cursor, err
		}
		for _, event := range events {
			t.count("events")
			t.blame(p, t.oracle.watched(cursor, event))
			cursor = event.Revision
		}
		if len(events) > 0 {
			continue
		}
		select {
		case <-reader.Wait():
		case <-reader.Stopped():
			return cursor, nil
		case <-ctx.Done():
			return cursor, nil
		}
	}
	return cursor, nil
}

// variedNode lets package changefeed vary its constants.
type variedNode struct {
	*cluster.Node
	trial *trial
}

func (n variedNode) Vary(name string, value, least int64) int64 {
	return n.trial.constant(name, value, least)
}

func (t *trial) blame(p *process, err error) {
	if err != nil && !t.rolledBack.Load() {
		t.fail(fmt.Errorf("%s: %w", p.id, err))
	}
}
