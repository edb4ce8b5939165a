package sim

import (
	"context"
	"math/rand/v2"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/cluster"
)

// fault is a kind of fault of a trial, by its name in package nemesis if it has one. Only disks in memory fill up.
type fault string

const (
	kill           fault = "kill-one"
	powerLoss      fault = "power-loss-one"
	powerLossOfAll fault = "power-loss-all"
	pause          fault = "pause-one"
	slowDisk       fault = "slow-disk"
	isolation      fault = "partition-one"
	oneWayCut      fault = "partition-one-way"
	transfer       fault = "transfer"
	rollingRestart fault = "rolling-restart"
	narrowLink     fault = "narrow-link"
	fullDisk       fault = "disk-full"
	nearlyFullDisk fault = "disk-nearly-full"
	sessionRevert  fault = "session-revert"
	sessionEnd     fault = "session-end"
)

// trialFaults strike at random moments, siteFaults at a site, changeFaults during a change of members.
// A repetition makes a fault likelier.
var (
	trialFaults = []fault{
		kill, powerLoss, powerLossOfAll, pause, slowDisk, isolation, isolation, isolation, oneWayCut, transfer, rollingRestart,
		narrowLink, fullDisk, nearlyFullDisk, sessionRevert, sessionEnd,
	}
	siteFaults   = []fault{kill, powerLoss, powerLossOfAll, pause, pause, isolation}
	changeFaults = []fault{kill, powerLoss, isolation, isolation, isolation, oneWayCut}
)

// cause begins a fault, which ends with the round at the latest.
func (t *trial) cause(round context.Context, kind fault, n *trialNode) {
	other, lasts := t.anyNode(), spread(rand.Float64(), 150*ms, 4*time.Second)
	t.note(n.id, "fault:", kind, "for", lasts, "other node", other)
	t.count("faults." + string(kind))
	during := func(set func(on bool)) {
		set(true)
		t.bed.spawn(func(context.Context) {
			sleep(round, lasts)
			set(false)
		})
	}
	by := map[bool]int{true: 1, false: -1}
	some := []string{n.id}
	if rand.N(2) == 0 { // equal disks fill up together
		some = t.machines()
	}
	switch kind {
	case kill, powerLoss:
		t.crash(kind == powerLoss, n.id)
	case powerLossOfAll:
		t.crash(true, t.machines()...)
	case pause:
		n.pausedUntil.Store(time.Now().Add(lasts).UnixNano())
	case slowDisk:
		n.slowUntil.Store(time.Now().Add(2 * lasts).UnixNano())
	case isolation:
		during(func(on bool) { t.bed.network.freeze(n.id, by[on]) })
	case oneWayCut:
		during(func(on bool) { t.bed.network.link(n.id, other).freeze(by[on]) })
	case narrowLink:
		rate := map[bool]int64{true: spread[int64](rand.Float64(), 2<<10, 64<<10)}
		during(func(on bool) { t.narrow(n.id, rate[on]) })
	case fullDisk:
		during(func(on bool) { _ = t.bed.each(some, func(m *machine) { m.mayExit = true; m.disk.fill(on) }) })
	case nearlyFullDisk:
		during(func(on bool) { _ = t.bed.each(some, func(m *machine) { m.disk.fillNearly(on) }) })
	case transfer:
		for range 1 + rand.N(2) {
			t.tasks.Go(func() { t.transfer(n.id, t.anyNode(), lasts) })
		}
	case rollingRestart:
		t.tasks.Go(func() { t.restartAll(round) })
	case sessionRevert:
		t.tasks.Go(func() { t.revertSession(round, n.id, lasts) })
	case sessionEnd:
		t.tasks.Go(func() { t.endSession(n, lasts) })
	}
}

// revertSession saves a node's session, often during a write, and later makes the same process resume from it.
func (t *trial) revertSession(round context.Context, id string, within time.Duration) {
	t.beginWrite(id)
	revert := func() {}
	_ = t.call(id, time.Second, func(_ context.Context, p *process) error {
		revert = cluster.Simulation{}.SaveSession(p.node)
		return nil
	})
	t.beginWrite(id)
	sleep(round, spread(rand.Float64(), ms, within))
	t.note(id, "is reverted to an in-memory snapshot of its session")
	revert()
	t.beginWrite(id)
}

// endSession closes the session of a running node, often during a write.
func (t *trial) endSession(n *trialNode, timeout time.Duration) {
	t.beginWrite(n.id)
	if leader := t.oracle.lastLeader(); leader != "" {
		_ = t.call(leader, timeout, func(ctx context.Context, p *process) error {
			return cluster.Simulation{}.EndSession(ctx, p.node, n.nodeID)
		})
	}
}

// beginWrite starts a write at a node, and returns at some point during it. A trial of a move has only its own clients.
func (t *trial) beginWrite(id string) {
	if t.move == nil && !t.node(id).foreign {
		t.tasks.Go(func() { _ = t.call(id, 2*time.Second, t.write) })
		sleep(t.ctx, rand.N(2*t.plan.Link+t.plan.Sync))
	}
}

// transfer asks one instance to make another the leader.
func (t *trial) transfer(at, to string, timeout time.Duration) {
	if target := t.node(to); target != nil {
		_ = t.call(at, timeout, func(ctx context.Context, p *process) error {
			_, err := p.node.TransferLeadership(ctx, target.nodeID)
			return err
		})
	}
}

// narrow limits the connections to a machine to a number of bytes a second. 0 lifts the limit.
func (t *trial) narrow(to string, rate int64) {
	for _, from := range t.machines() {
		t.bed.network.link(from, to).rate.Store(rate)
	}
}

// keepAlive is how long the peer port takes to close a connection to a machine without power.
const keepAlive = 6 * time.Second

// crash ends the processes of nodes. The next ones begin with an image of the files.
func (t *trial) crash(power bool, ids ...string) {
	for _, id := range ids {
		t.still()
		_ = t.bed.each([]string{id}, func(m *machine) {
			if m.proc == nil {
				return
			}
			t.reachByCrash(t.node(id), power)
			if m.files != nil {
				image, err := m.files.image(power)
				if t.fail(err); err == nil {
					m.files = image
				}
			}
			if power {
				t.bed.cutPower(m)
				time.AfterFunc(keepAlive, m.powerOn)
			} else {
				t.bed.remove(m)
			}
		})
	}
}

// still returns when all other goroutines wait, so that no file changes until the caller waits or wakes one.
func (t *trial) still() {
	t.stilled <- struct{}{}
	synctest.Wait()
	<-t.stilled
}

// restartAll stops one node after another gracefully, each once the one before it reads again.
func (t *trial) restartAll(round context.Context) {
	for _, i := range t.instancesWith((*instance).presentVoter) {
		id := i.name
		t.note(id, "stops")
		ctx, cancel := context.WithTimeout(round, time.Second)
		t.fail(t.bed.Stop(ctx, id))
		cancel()
		for sleep(round, 50*ms) && t.call(id, time.Second, t.read) != nil {
		}
		if round.Err() != nil {
			return
		}
	}
	t.reach(allRestarted)
}
