package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/cluster"
)

// peersStored is how long a node may take to store what it has learned about its peers.
const peersStored = 3 * time.Second

// recoveryPatience is patience for the first start of a recovered node. A trial may double the node's wait.
const recoveryPatience = patience + 2*cluster.FormerHoldersWait

// listOnlyItself drops the other nodes from the flags of a recovered node, so that its restart does not wait for them.
func (i *instance) listOnlyItself() {
	i.nextFlags.Store(&flags{address: i.address(), initial: map[string]string{i.nodeID: i.address()}})
}

// recovered returns a new directory with the state and flags of a running member, as after leasehold recover.
func (t *trial) recovered(survivor *instance, forced bool) *instance {
	seed := cluster.Simulation{}.RecoveredUnforced
	if forced {
		seed = cluster.Simulation{}.Recovered
	}
	next := t.newInstance(survivor.nodeID, *survivor.nextFlags.Load(), true, nil)
	t.await(time.Now().Add(patience), survivor.name+" has no state to recover from", func() error {
		return t.call(survivor.name, time.Second, func(ctx context.Context, p *process) error {
			err := p.node.Barrier(ctx)
			next.seed.Store(seed(p.node))
			return err
		})
	})
	return next
}

// drillRecovery recovers from an image of a member at a new address. The cluster must go on.
func (t *trial) drillRecovery(i *instance) {
	next := t.recovered(i, true)
	next.moveTo(t.newAddress())
	next.release()
	t.underFaults(idle)
}

// recoverAlone recovers on one survivor, or by mistake on two, while the other members are down or cut off. When they are back, one
// node must serve, above all earlier revisions, and the old ones never again.
func (t *trial) recoverAlone(voters []*instance) {
	t.withoutFaults(peersStored)
	survivors := voters[:min(len(voters), pick(t.rand, 1, 1, 2))]
	lost := t.instancesWith(func(i *instance) bool { return i.present() && !slices.Contains(survivors, i) })
	var successors []*instance
	for _, i := range survivors {
		successors = append(successors, t.recovered(i, true))
	}
	if len(lost) > 0 && t.rand.IntN(2) == 0 {
		t.reach(revokedReturned)
		revoke(lost, successors)
	}
	t.rolledBack.Store(true)
	for _, i := range lost {
		t.bed.network.freeze(i.name, 1)
	}
	for _, i := range successors {
		t.displace(i)
		sleep(t.ctx, pick(t.rand, 0, 0, 2*time.Second))
	}
	sleep(t.ctx, spread(t.rand.Float64(), ms, 3*time.Second))
	for _, i := range slices.Concat(successors, lost) {
		if t.rand.IntN(2) == 0 {
			t.hold(i)
			i.release()
		}
	}
	for _, i := range lost {
		t.bed.network.freeze(i.name, -1)
	}

	t.await(time.Now().Add(patience+recoveryPatience), "check failed after a recovery", func() error {
		serving := slices.DeleteFunc(slices.Clone(successors), func(i *instance) bool { return t.call(i.name, time.Second, t.continues) != nil })
		if len(serving) != 1 {
			return fmt.Errorf("%d recovered nodes serve requests, expected 1", len(serving))
		}
		return t.allReplaced(lost)
	})
	sleep(t.ctx, peersStored)
	for _, i := range slices.Concat(successors, lost) {
		t.hold(i)
	}
	for _, i := range lost {
		i.release()
	}
	t.await(time.Now().Add(patience), "check failed after a restart with the recovered node down", func() error { return t.allReplaced(lost) })
	if len(successors) == 1 && len(lost) > 0 {
		t.returnEmpty(lost, successors[0])
	}
}

// recoverTwice recovers an old host without force while a recovered node serves at a new address. The old host must yield, unless that
// node is a drill.
func (t *trial) recoverTwice(voters []*instance) {
	t.withoutFaults(peersStored)
	isDrill := t.rand.IntN(3) == 0
	first, second := t.recovered(voters[0], isDrill), t.recovered(voters[len(voters)-1], false)
	serves := func(i *instance) {
		t.await(time.Now().Add(recoveryPatience), i.name+" is stuck after a recovery", func() error { return t.call(i.name, time.Second, t.continues) })
	}
	t.rolledBack.Store(true)
	old := t.instancesWith((*instance).up)
	for _, i := range old {
		t.hold(i)
	}
	for range 1 + t.rand.IntN(2) { // it may move again after its first start
		if first.up() {
			t.hold(first)
		}
		first.moveTo(t.newAddress())
		first.listOnlyItself()
		first.release()
		serves(first)
	}
	if !isDrill && t.rand.IntN(3) == 0 {
		t.returnBeside(old, first)
		return
	}
	if t.rand.IntN(2) == 0 {
		t.reach(revokedReturned)
		revoke([]*instance{second}, []*instance{first})
	}
	second.release()
	if isDrill {
		serves(second)
		return
	}
	sleep(t.ctx, recoveryPatience)
	if t.call(second.name, time.Second, barrier) == nil {
		t.fail(fmt.Errorf("%s serves requests, but is missing the writes of the earlier recovered node %s", second.name, first.name))
	}
	serves(first)
}

// returnBeside starts the old nodes, which do not know their successor's address. It must yield to them. If they are revoked, it must report them all,
// and go on serving.
func (t *trial) returnBeside(old []*instance, successor *instance) {
	t.reach(formerServes)
	revoked := t.rand.IntN(2) == 0
	if revoked {
		revoke(old, []*instance{successor})
	}
	for _, i := range old {
		i.release()
	}
	t.await(time.Now().Add(2*patience), "the recovered node did not detect that the old cluster still serves", func() error {
		return t.call(successor.name, time.Second, func(ctx context.Context, p *process) error {
			if !revoked && p.node.Summary().YieldedTo != "" {
				return nil
			}
			reported := p.node.Summary().FormerServing
			if i := slices.IndexFunc(old, func(i *instance) bool { return !slices.Contains(reported, i.address()) }); i >= 0 {
				return fmt.Errorf("%s reports the old nodes %v as serving, but not %s", successor.name, reported, old[i].name)
			}
			if !revoked {
				return fmt.Errorf("%s has not yielded to the old cluster", successor.name)
			}
			return t.continues(ctx, p)
		})
	})
	if revoked {
		return
	}
	t.await(time.Now().Add(patience), "the old cluster serves with lower tokens than the recovered node", func() error {
		return t.call(old[0].name, time.Second, func(ctx context.Context, p *process) error {
			if p.node.State().Revision() < uint64(t.began.UnixMicro()) {
				return fmt.Errorf("%s has not raised its revision", p.id)
			}
			return p.node.Barrier(ctx)
		})
	})
}

// returnEmpty starts a lost member without its volume, and with flags that name only itself. It must not serve beside the successor.
func (t *trial) returnEmpty(lost []*instance, successor *instance) {
	for _, i := range lost {
		t.hold(i)
	}
	id, address := lost[0].nodeID, lost[0].address()
	empty := t.newInstance(id, flags{address: address, initial: map[string]string{id: address}}, true, nil)
	t.displace(empty)
	sleep(t.ctx, pick(t.rand, 0, peersStored))
	successor.listOnlyItself()
	successor.release()
	sleep(t.ctx, peersStored)
	t.await(time.Now().Add(patience), "check failed after a recovery", func() error {
		if t.call(empty.name, time.Second, barrier) == nil {
			return fmt.Errorf("%s serves requests from an empty data directory", empty.name)
		}
		return t.call(successor.name, time.Second, t.continues)
	})
}

// continues returns nil if a recovered node accepts writes, at revisions that the clock has raised.
func (t *trial) continues(ctx context.Context, p *process) error {
	if err := t.put("recovered", 0)(ctx, p); err != nil {
		return err
	}
	if revision := p.node.State().Revision(); revision < uint64(t.began.UnixMicro()) {
		t.fail(fmt.Errorf("%s resumed at revision %d, which the recovery did not advance to the current time", p.id, revision))
	}
	return nil
}

func (t *trial) allReplaced(nodes []*instance) (err error) {
	for _, i := range nodes {
		err = errors.Join(err, t.call(i.name, time.Second, func(ctx context.Context, p *process) error {
			if p.node.Summary().ReplacedBy == "" || p.node.Barrier(ctx) == nil {
				return fmt.Errorf("%s has not stopped serving although its cluster was replaced", i.name)
			}
			return nil
		}))
	}
	return err
}

// relocateTwo moves two members at once. Their flags list all nodes, but an entry for a node that does not move is not updated.
func (t *trial) relocateTwo(voters []*instance) {
	t.withoutFaults(peersStored)
	moving, current, moved := voters[:min(2, len(voters))], make(map[string]string), make(map[string]string)
	for _, i := range t.instancesWith(func(i *instance) bool { return !i.foreign }) {
		current[i.nodeID] = i.address()
	}
	for _, i := range moving {
		t.hold(i)
		moved[i.nodeID] = t.newAddress()
	}
	for _, i := range moving {
		last, initial := i.nextFlags.Load(), maps.Clone(current)
		maps.Copy(initial, last.initial)
		maps.Copy(initial, moved)
		i.nextFlags.Store(&flags{address: moved[i.nodeID], initial: initial, join: last.join})
		i.release()
	}
}
