package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/cluster"
)

// underFaults runs a round of faults while the operator works, and demands that the work finishes afterwards.
func (t *trial) underFaults(work func(context.Context) error) {
	ctx, giveUp := context.WithCancel(t.ctx)
	defer giveUp()
	round, cancel := context.WithTimeout(t.ctx, t.plan.Round)
	defer cancel()
	var err error
	working, finish := context.WithCancel(context.Background())
	t.sometimeIn(round, func() {
		defer finish()
		err = work(ctx)
	})
	interrupt := t.rand.IntN(2) == 0
	unstruck, struck := context.WithCancel(working)
	defer struck()
	var strikes atomic.Int32
	strikes.Store(t.rand.Int32N(3))
	t.onChange.Store(new(func(n *trialNode) { // a random moment would seldom fall between the steps of a change of members
		if rand.N(min(n.everApplied.Load()+2, 8)) > 0 || strikes.Add(-1) < 0 { // a new member has the fewest such steps
			return
		}
		t.cause(working, changeFaults[rand.N(len(changeFaults))], n)
		if interrupt {
			cancel()
			struck()
		}
	}))
	defer t.onChange.Store(nil)
	t.disturb(round, t.callNodes)
	unfinished := false
	if interrupt {
		sleep(unstruck, rand.N(2*time.Second))
		unfinished = working.Err() == nil
		t.outage()
	}
	if sleep(working, 3*time.Second) { // the work may need the absent members
		t.endOutage()
	}
	if sleep(working, 2*patience) { // a replacement is two changes
		t.noteStatuses()
		giveUp()
	}
	if <-working.Done(); err != nil {
		t.fail(fmt.Errorf("the simulated operator is stuck after the last fault: %w", err))
	}
	if !interrupt || unfinished {
		t.outage()
	}
}

func idle(context.Context) error { return nil }

// withoutFaults runs the clients for a while.
func (t *trial) withoutFaults(d time.Duration) {
	ctx, cancel := context.WithTimeout(t.ctx, d)
	defer cancel()
	t.callNodes(ctx)
}

// outage sometimes takes a minority away until the next outage or endOutage, and demands that the others serve. Those may restart
// too, and they include the members that were absent before.
func (t *trial) outage() {
	if t.rand.Float64() >= t.plan.Outages || t.anyLags() && t.rand.IntN(2) == 0 || !t.formed.Load() {
		return
	}
	voters, staying := t.shuffledVoters(), t.instancesWith((*instance).member)
	restart, lag := t.rand.IntN(3) > 0, t.rand.IntN(6) < len(voters)-2 // a small cluster cannot change members while one lags
	var absent []func()
	for _, i := range voters {
		rest := slices.DeleteFunc(slices.Clone(staying), func(other *instance) bool { return other == i })
		switch leaves := t.oracle.quorum(rest) && (absent == nil || t.rand.IntN(2) == 0); {
		case leaves && lag:
			t.note(i.name, "lags")
			i.lagging.Store(true)
			staying, absent = rest, append(absent, func() { i.lagging.Store(false) })
		case leaves:
			i.holds.Add(1)
			staying, absent = rest, append(absent, i.release)
		case restart:
			i.holds.Add(1)
			t.absent = append(t.absent, i.release)
		}
	}
	for _, k := range t.rand.Perm(len(voters)) { // with writes in between, so that the logs differ
		if i := voters[k]; !i.up() {
			t.tasks.Go(func() { _ = t.call(t.oracle.lastLeader(), time.Second, t.write) })
			sleep(t.ctx, spread(rand.Float64(), ms, 50*ms))
			t.note(i.name, "goes down")
			t.crash(rand.N(2) == 0, i.name)
		}
	}
	t.endOutage()
	t.absent = absent
	t.awaitMajority(patience)
}

func (t *trial) anyLags() bool {
	return len(t.instancesWith(func(i *instance) bool { return i.lagging.Load() })) > 0
}

func (t *trial) endOutage() {
	for _, bringBack := range t.absent {
		bringBack()
	}
	t.absent = nil
}

// hasQuorum reports whether the running instances are a majority. A member counts until its removal is committed.
func (t *trial) hasQuorum() bool {
	return t.oracle.quorum(t.instancesWith(func(i *instance) bool { return !i.foreign && i.up() && !i.lagging.Load() }))
}

// awaitMajority demands that a connected majority elects a leader, which serves a read.
func (t *trial) awaitMajority(within time.Duration) {
	t.await(time.Now().Add(within), fmt.Sprint("a connected majority has no leader after ", within), func() error {
		if !t.hasQuorum() {
			return nil
		}
		err := t.call(t.anyNode(), time.Second, t.read)
		if err == nil && len(t.absent) > 0 {
			t.reach(minorityAbsent)
		}
		return err
	})
}

// shuffledVoters returns the present voters in random order. The leader and the first node come first more often than the others.
func (t *trial) shuffledVoters() []*instance {
	voters := t.instancesWith((*instance).presentVoter)
	t.rand.Shuffle(len(voters), func(a, b int) { voters[a], voters[b] = voters[b], voters[a] })
	first := pick(t.rand, t.oracle.lastLeader(), t.bed.nodes[0], "")
	if k := slices.IndexFunc(voters, func(i *instance) bool { return i.name == first }); k > 0 {
		voters[0], voters[k] = voters[k], voters[0]
	}
	return voters
}

func (t *trial) newID() string {
	return fmt.Sprint("node-", 1+len(t.instancesWith(func(i *instance) bool { return i.name == i.nodeID })))
}

func (t *trial) newAddress() string { return fmt.Sprint("host-", t.addresses.Add(1), peerPort) }

// newMember returns an instance that will join through the other nodes. It asks an absent one first, which knows least.
func (t *trial) newMember(id, address string) *instance {
	f := flags{address: address}
	others := t.instancesWith(func(i *instance) bool { return !i.foreign && !t.oracle.removed(i.server()) })
	for _, k := range rand.Perm(len(others)) {
		i := others[k]
		at := 0
		if i.present() {
			at = len(f.join)
		}
		f.join = slices.Insert(f.join, at, i.address())
	}
	return t.newInstance(id, f, false, nil)
}

// join starts a new member and waits until it votes. Sometimes it then becomes the leader.
func (t *trial) join(ctx context.Context, id, address string) error {
	i := t.newMember(id, address)
	for i.release(); i.member() && !t.oracle.votes(i.server()); {
		if !sleep(ctx, 50*ms) {
			return fmt.Errorf("%s did not become a voter", i.name)
		}
		if i.preempted.Swap(false) {
			_ = t.requestRemoval(id) // after a failure, the node is rejected again
		}
	}
	if rand.N(2) == 0 {
		t.transfer(t.oracle.lastLeader(), i.name, time.Second)
	}
	return nil
}

// remove asks for the removal of a member until that succeeds or ctx ends.
func (t *trial) remove(ctx context.Context, i *instance) error {
	for i.leaving.Store(true); ; {
		err := t.requestRemoval(i.nodeID)
		t.note(i.name, "removal:", err)
		if errors.Is(err, cluster.ErrNotMember) && t.forgotten(i) {
			return nil
		}
		if err == nil || !sleep(ctx, 100*ms) {
			return err
		}
	}
}

func (t *trial) requestRemoval(id string) error {
	return t.call(t.anyNode(), 5*time.Second, func(ctx context.Context, p *process) error {
		_, err := p.node.RemoveMember(ctx, id, false)
		return err
	})
}

// removedOnRequest returns an error if the cluster has removed a member that the operator did not mean.
func (t *trial) removedOnRequest() error {
	for _, i := range t.instancesWith(func(i *instance) bool { return !i.foreign && !i.leaving.Load() }) {
		if t.oracle.removed(i.server()) && !t.strayJoined(i.nodeID) {
			return fmt.Errorf("member %s was removed, but nobody requested its removal", i.name)
		}
	}
	return nil
}

// forgotten reports whether the cluster no longer lists the ID of an instance.
func (t *trial) forgotten(i *instance) (gone bool) {
	_ = t.call(t.anyNode(), time.Second, func(ctx context.Context, p *process) error {
		members, err := p.node.Members(ctx)
		gone = err == nil && !slices.ContainsFunc(members, func(m cluster.MemberStatus) bool { return m.ID == i.nodeID })
		return err
	})
	return gone && t.oracle.removed(i.server())
}
