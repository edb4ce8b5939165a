package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
)

// accident is something that an operator or the hardware does to a running cluster. Each is also a rare state.
type accident = rareState

const (
	growth          accident = "cluster grown"
	removal         accident = "cluster shrunk"
	replacement     accident = "member replaced by a new node with the same ID"
	relocation      accident = "member moved to a new address"
	emptied         accident = "member started with an empty directory"
	cloneOfOne      accident = "clone of one member started"
	cloneOfAll      accident = "clones of all members started"
	secondCluster   accident = "node of a second cluster started in a member's place"
	contest         accident = "several leadership transfers requested at once"
	rivalry         accident = "two voters asked to lead the same term"
	rollback        accident = "members reverted to older disk images"
	leaderRevert    accident = "leader reverted to an earlier log"
	slowDisks       accident = "leader lost while all disks are slow"
	narrowCatchUp   accident = "follower caught up over a low-bandwidth link"
	twoRelocated    accident = "two members moved to new addresses at once"
	recovery        accident = "cluster replaced by a recovery"
	twoRecoveries   accident = "second recovery of an already recovered cluster"
	stoppedRecovery accident = "recovery stopped without being abandoned"
	drill           accident = "recovery drill at a new address"
	revocation      accident = "member revoked"
)

// A trial ends after one of finalAccidents. A repetition makes an accident likelier.
var (
	accidents      = []accident{growth, growth, removal, replacement, relocation, emptied, emptied, cloneOfOne, cloneOfAll, secondCluster, contest, rivalry, drill, revocation}
	finalAccidents = []accident{
		rollback, rollback, rollback, rollback, leaderRevert, leaderRevert, slowDisks, slowDisks, slowDisks, narrowCatchUp, twoRelocated,
		recovery, recovery, recovery, twoRecoveries, stoppedRecovery, stoppedRecovery, stoppedRecovery, stoppedRecovery,
	}
)

// suffer causes an accident, lets the operator repair it, and demands that the cluster serves again.
func (t *trial) suffer(kind accident) {
	if slices.Contains([]accident{cloneOfOne, contest, rivalry, drill, revocation}, kind) || slices.Contains(finalAccidents, kind) { // these need all members to respond
		t.endOutage()
		t.settle()
	} else if len(t.absent) == 0 {
		t.outage()
	}
	voters := t.shuffledVoters()
	if t.ctx.Err() != nil || len(voters) == 0 {
		return
	}
	if len(t.instancesWith((*instance).member)) < 3 {
		kind = growth
	}
	victim := voters[0]
	t.note(victim.name, "accident:", kind)
	t.reach(kind)
	switch kind {
	case growth:
		t.grow()
	case removal:
		t.underFaults(func(ctx context.Context) error { return t.remove(ctx, victim) })
		t.hold(victim)
	case replacement:
		t.replace(victim)
	case relocation:
		t.relocate(victim)
	case emptied:
		t.empty(victim)
	case cloneOfOne:
		t.cloneOne(victim)
	case cloneOfAll:
		t.cloneAll()
	case secondCluster:
		t.mixClusters(victim)
	case contest:
		t.transferToAll(voters)
	case rivalry:
		t.askTwoToLead(voters)
	case slowDisks:
		t.slowAllDisks()
	case narrowCatchUp:
		t.catchUp(victim)
	case twoRelocated:
		t.relocateTwo(voters)
	case revocation:
		t.revokeMember(voters)
	case drill:
		t.drillRecovery(victim)
	case recovery:
		t.recoverAlone(voters)
		return
	case twoRecoveries:
		t.recoverTwice(voters)
		return
	case stoppedRecovery:
		t.stopRecovery(voters)
		return
	case leaderRevert:
		t.revertLeader(voters)
		return
	case rollback:
		t.rollBack(voters)
		return
	}
	for _, i := range t.instancesWith(func(i *instance) bool { return i.foreign && i.up() }) {
		t.hold(i)
	}
	t.settle()
}

// grow adds a member, and more until the cluster has its planned size.
func (t *trial) grow() {
	t.underFaults(func(ctx context.Context) error {
		for {
			if err := t.join(ctx, t.newID(), t.newAddress()); err != nil || len(t.instancesWith((*instance).member)) >= t.plan.Nodes {
				return err
			}
		}
	})
}

// replace removes a member and adds an empty directory under its ID. The former directory may come back afterwards.
func (t *trial) replace(former *instance) {
	address, failed := pick(t.rand, former.address(), t.newAddress(), t.newAddress()), t.rand.IntN(3) > 0
	t.underFaults(func(ctx context.Context) error {
		if failed {
			t.hold(former)
		}
		if err := t.remove(ctx, former); err != nil {
			return err
		}
		if !failed {
			t.hold(former)
		}
		if err := t.join(ctx, former.nodeID, address); err != nil || !t.anyLags() {
			return err
		}
		return t.join(ctx, t.newID(), t.newAddress()) // a member that lags should miss more than one change
	})
	if t.rand.IntN(3) == 0 && former.holds.Load() == 1 {
		t.reach(formerReturned)
		undo := t.displace(former)
		t.underFaults(idle)
		undo()
	}
}

// displace starts an instance. A member that has its address stays down until undo.
func (t *trial) displace(by *instance) (undo func()) {
	owners := t.instancesWith(func(i *instance) bool { return i != by && i.address() == by.address() })
	for _, i := range owners {
		t.hold(i)
	}
	by.release()
	return func() {
		t.hold(by)
		for _, i := range owners {
			i.release()
		}
	}
}

func (t *trial) relocate(i *instance) {
	t.underFaults(func(context.Context) error {
		t.hold(i)
		i.moveTo(t.newAddress())
		i.release()
		return nil
	})
}

// empty restarts a member without its volume. Only a lone initial member may then serve, and only while faults hide its cluster.
func (t *trial) empty(i *instance) {
	f, faults := *i.nextFlags.Load(), t.rand.IntN(2) == 0
	if !faults {
		t.endOutage()
		t.settle()
	}
	empty := t.newInstance(i.nodeID, f, true, nil)
	undo := t.displace(empty)
	silent := func() error {
		if t.call(empty.name, 200*ms, barrier) == nil {
			return fmt.Errorf("%s serves requests from an empty data directory, although its cluster can reach it", empty.name)
		}
		return nil
	}
	if faults {
		t.underFaults(idle)
	}
	if faults && len(f.initial) == 1 {
		t.endOutage()
		sleep(t.ctx, 3*time.Second)
		t.await(time.Now().Add(patience), "check failed after the last fault", silent)
	} else {
		for end := time.Now().Add(spread(t.rand.Float64(), time.Second, 6*time.Second)); time.Now().Before(end) && sleep(t.ctx, 200*ms); {
			t.fail(silent())
		}
	}
	if t.rand.IntN(3) > 0 {
		undo()
		return
	}
	t.hold(empty)
	t.replace(i)
}

// cloneOne starts an image of a member at a new address. While the original does not respond, that would be a relocation, so
// there are no faults meanwhile.
func (t *trial) cloneOne(i *instance) {
	clone := t.newInstance(i.nodeID, *i.nextFlags.Load(), true, i)
	clone.moveTo(t.newAddress())
	clone.release()
	t.withoutFaults(t.plan.Round)
	t.transfer(t.anyNode(), t.anyNode(), time.Second)
	t.withoutFaults(time.Second)
}

// cloneAll starts images of all members at new addresses, as for a restore drill.
func (t *trial) cloneAll() {
	clones := t.foreignCluster(t.instancesWith((*instance).member), true)
	t.underFaults(func(ctx context.Context) error {
		for _, clone := range clones {
			clone.release()
			sleep(ctx, t.plan.Downtime/2)
		}
		for _, clone := range clones {
			_ = t.call(clone.name, 500*ms, t.put("foreign", 0))
		}
		return nil
	})
}

// mixClusters forms a second cluster with the same IDs, and restarts one of its nodes with the address or all flags of a member.
func (t *trial) mixClusters(i *instance) {
	others := t.instancesWith(func(other *instance) bool { return other != i && other.member() })
	nodes := t.foreignCluster(append([]*instance{i}, others[:t.rand.IntN(3)]...), false)
	for _, node := range nodes {
		node.release()
	}
	stray := nodes[0]
	t.await(time.Now().Add(patience), "the second cluster failed to form", func() error { return t.call(stray.name, time.Second, t.put("foreign", 0)) })
	t.hold(stray)
	if stray.moveTo(i.address()); t.rand.IntN(2) == 0 {
		stray.nextFlags.Store(i.nextFlags.Load())
	}
	undo := t.displace(stray)
	t.underFaults(idle)
	undo()
	t.settle()
}

// foreignCluster returns instances with the IDs of some members, whose flags name only each other.
func (t *trial) foreignCluster(like []*instance, cloned bool) (nodes []*instance) {
	initial := make(map[string]string)
	for _, i := range like {
		var original *instance
		if cloned {
			original = i
		}
		initial[i.nodeID] = t.newAddress()
		nodes = append(nodes, t.newInstance(i.nodeID, flags{address: initial[i.nodeID], initial: initial}, true, original))
	}
	return nodes
}

// transferToAll requests a transfer to each voter at once. A leader must choose one: several would split the vote or depose each
// other. Under faults it may have to choose again.
func (t *trial) transferToAll(voters []*instance) {
	t.withoutFaults(time.Second)
	t.oneSuccessor.Store(true)
	defer t.oneSuccessor.Store(false)
	var requests sync.WaitGroup
	for _, i := range voters {
		requests.Go(func() { t.transfer(t.anyNode(), i.name, patience) })
	}
	requests.Wait()
}

// askTwoToLead gives two followers a request to take over at once, as two transfers do if the first is delayed. The loser hears from
// the winner but gets none of its entries, and the winner fails before the loser's round of the election has ended.
func (t *trial) askTwoToLead(voters []*instance) {
	rivals := slices.DeleteFunc(voters, func(i *instance) bool { return i.name == t.oracle.lastLeader() })
	rivals = rivals[:min(2, len(rivals))]
	for _, i := range rivals {
		i.lagging.Store(true)
		if w := t.node(i.name).wire.Load(); w != nil {
			req := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
			w.deliver(raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)})
		}
	}
	t.withoutFaults(cmp.Or(t.limits.ElectionTimeout, cluster.DefaultElectionTimeout) * 3 / 4)
	winner := t.node(t.oracle.lastLeader()).instance
	t.hold(winner)
	defer winner.release()
	for _, i := range rivals {
		i.lagging.Store(false)
		_ = t.call(i.name, time.Second, func(_ context.Context, p *process) error {
			t.node(i.name).reachIf(slices.Contains(rivals, winner) && p.node.Summary().Role == "candidate", loserOutlivedWinner)
			return nil
		})
	}
	t.awaitMajority(patience)
}

// slowAllDisks kills the leader while all fsyncs are equally slow.
func (t *trial) slowAllDisks() {
	fsync := time.Duration(1+t.rand.IntN(10)) * 100 * ms
	// A round takes eight fsyncs and up to three election timeouts. Raft's timers are random, so the limit allows four split votes in a row.
	limit := 5 * (8*(fsync+t.plan.Sync) + 3*cluster.DefaultElectionTimeout)
	t.fsync.Store(int64(fsync))
	defer t.fsync.Store(0)
	t.withoutFaults(t.plan.Round)
	leader := t.node(t.oracle.lastLeader()).instance
	t.hold(leader)
	defer leader.release()
	began := time.Now()
	t.await(began.Add(limit), fmt.Sprintf("timed out after %s with an fsync latency of %s", limit, fsync.Round(ms)), func() error {
		if t.oracle.lastLeader() == leader.name && t.hasQuorum() {
			return errors.New("no new leader was elected")
		}
		return nil
	})
	t.note("all", "elected a leader on slow disks", fsync, time.Since(began))
	t.awaitMajority(patience + limit)
}

// catchUp lets a member miss megabytes of writes, and brings it back behind a link of 10 Mbit/s.
func (t *trial) catchUp(i *instance) {
	t.hold(i)
	t.awaitMajority(patience)
	for range 8 + t.rand.IntN(16) {
		_ = t.call(t.oracle.lastLeader(), time.Second, t.put("large", 256<<10))
	}
	_ = t.call(t.oracle.lastLeader(), time.Second, t.put("large", 0))
	sleep(t.ctx, t.plan.Round)
	t.narrow(i.name, 10_000_000/8)
	i.release()
}

func barrier(ctx context.Context, p *process) error { return p.node.Barrier(ctx) }

// put returns a write of a unique, padded value, whose result the oracle does not see.
func (t *trial) put(name string, padding int) func(context.Context, *process) error {
	return func(ctx context.Context, p *process) error {
		command := fsm.Command{Op: fsm.OpUpdate, Key: trialKey(name), Object: append(fmt.Append(nil, "put-", t.writes.Add(1)), make([]byte, padding)...)}
		if p.node.State().Get(command.Key) == nil {
			command.Op, command.UID = fsm.OpCreate, "uid"
		}
		_, err := p.node.Propose(ctx, command)
		return err
	}
}
