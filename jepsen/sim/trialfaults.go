package sim

import (
	"context"
	"math/rand/v2"
	"testing/synctest"
	"time"
)

// fault is a kind of fault of a trial, by its name in package nemesis.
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
)

// trialFaults strike at random moments, siteFaults at a site. A repetition makes a fault likelier.
var (
	trialFaults = []fault{kill, powerLoss, powerLossOfAll, pause, slowDisk, isolation, isolation, isolation, oneWayCut, transfer, rollingRestart}
	siteFaults  = []fault{kill, powerLoss, powerLossOfAll, pause, pause, isolation}
)

// cause begins a fault, which ends with the round at the latest.
func (t *trial) cause(round context.Context, kind fault, n *trialNode) {
	other, lasts := t.anyNode(), spread(rand.Float64(), 150*ms, 4*time.Second)
	t.note(n.id, "fault:", kind, "for", lasts, "other node", other)
	t.count("faults." + string(kind))
	cut := func(from, to string) {
		link := t.bed.network.link(from, to)
		link.freeze(1)
		t.bed.spawn(func(context.Context) {
			sleep(round, lasts)
			link.freeze(-1)
		})
	}
	switch kind {
	case kill, powerLoss:
		t.crash(kind == powerLoss, n.id)
	case powerLossOfAll:
		t.crash(true, t.bed.nodes...)
	case pause:
		n.pausedUntil.Store(time.Now().Add(lasts).UnixNano())
	case slowDisk:
		n.slowUntil.Store(time.Now().Add(2 * lasts).UnixNano())
	case isolation:
		for _, peer := range t.bed.nodes {
			cut(n.id, peer)
			cut(peer, n.id)
		}
	case oneWayCut:
		cut(n.id, other)
	case transfer:
		t.tasks.Go(func() {
			_ = t.call(n.id, lasts, func(ctx context.Context, p *process) error {
				_, err := p.node.TransferLeadership(ctx, other)
				return err
			})
		})
	case rollingRestart:
		t.tasks.Go(func() { t.restartAll(round) })
	}
}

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
	for _, id := range t.bed.nodes[:t.plan.Nodes] {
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

// removeMember asks for the removal of a member until that succeeds or the round ends.
func (t *trial) removeMember(round context.Context, id string) {
	for sleep(round, 100*ms) {
		err := t.call(t.anyNode(), 2*time.Second, func(ctx context.Context, p *process) error {
			_, err := p.node.RemoveMember(ctx, id, false)
			return err
		})
		if t.note(id, "removal:", err); err == nil {
			return
		}
	}
}

func (t *trial) anyNode() string { return t.bed.nodes[rand.N(len(t.bed.nodes))] }
