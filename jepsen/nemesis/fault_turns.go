package nemesis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// The steps and the evidence of the faults that come in turns. turns.go names each kind.

// afterTransfer lets clients recover from a transfer of leadership before the fault strikes.
const afterTransfer = 2 * time.Second

// slowStart is how long a rolling restart waits for a node. A kube-apiserver on a busy core needs much of it.
const slowStart = time.Minute

func theBusyLeader(a *attack) error { return a.chooseBusy(true) }
func aFollower(a *attack) error     { return a.chooseBusy(false) }

// chooseBusy chooses the leader or a follower that has clients. If one node has all clients, that node gets the role first.
func (a *attack) chooseBusy(leads bool) (err error) {
	node := ""
	if a.witness != nil {
		if node, err = a.witness.Carrier(a.ctx); err != nil {
			return err
		}
	}
	if a.before = a.observer.awaitLeader(a.ctx, leaderPatience); a.before.leader == "" {
		return errors.New("the cluster has no leader")
	}
	switch {
	case node == "" && leads:
		node = a.before.leader
	case node == "":
		node = a.others(a.before.leader)[0]
	case leads && node != a.before.leader:
		err = a.makeLeader(node)
	case !leads && node == a.before.leader:
		err = a.makeLeader(a.others(node)[0])
	}
	a.nodes = []string{node}
	if a.witness != nil {
		a.lost = a.witness.Dropped(node)
	}
	return err
}

func (a *attack) makeLeader(node string) error {
	if err := a.target.Transfer(a.ctx, node); err != nil {
		return err
	}
	a.sleep(afterTransfer)
	if a.before = a.observer.awaitLeader(a.ctx, leaderPatience); a.before.leader != node {
		return fmt.Errorf("%s did not become leader after a leadership transfer", node)
	}
	return nil
}

func unplug(a *attack) error { return a.impair(Condition{Drop: true}) }

func cutFromLeader(a *attack) error {
	a.note("from", "%s", a.before.leader)
	return a.cut(between(a.nodes, []string{a.before.leader}, Condition{Drop: true}))
}

// restartOne restarts the node. The next turn waits until it is ready.
func restartOne(a *attack) error {
	done, err := a.cluster.restart(a.lasting, a.nodes[0], nil)
	a.effect = textIf(done, "%s was restarted", a.nodes[0])
	return err
}

// restartEach is a rolling restart. It outlasts the fault's time if the nodes have many clients.
func restartEach(a *attack) error {
	defer func(during context.Context) { a.ctx = during }(a.ctx)
	a.ctx = a.lasting
	return a.inTurn(func(_ int, node string) (bool, error) {
		a.hooks.Strike(a.Name, []string{node})
		done, err := a.cluster.restart(a.lasting, node, nil)
		if done && err == nil {
			a.observer.awaitReady(a.running, node, slowStart)
			err = a.lasting.Err() // the other nodes would be skipped
		}
		return done, err
	})
}

func killWithoutDNS(a *attack) error {
	if a.hooks.SilenceDNS == nil {
		return fmt.Errorf("the workload has no DNS server: %w", ErrUnsupported)
	}
	a.hooks.SilenceDNS(true)
	return kill(a)
}

func restoreDNS(a *attack) error {
	if a.hooks.SilenceDNS != nil {
		a.hooks.SilenceDNS(false)
	}
	return nil
}

func queriesDropped(a *attack) string {
	n, killed := a.hooks.SilenceDNS(true), silent(a)
	return textIf(n > 0 && killed != "", "%d DNS queries were dropped; %s", n, killed)
}

// flood runs a flood. It takes longer than the fault's time, because the user first creates its Leases and at the end deletes them.
func flood(a *attack) (err error) {
	if a.hooks.Flood == nil {
		return fmt.Errorf("the workload has no flooding client: %w", ErrUnsupported)
	}
	a.effect, err = a.hooks.Flood(a.running, a.Kind, time.Duration(a.For))
	return err
}

func floodAndRestart(a *attack) error {
	restarted := make(chan error, 1)
	go func() {
		var err error
		if wait.For(a.ctx, time.Duration(a.For)/2) {
			_, err = a.cluster.restart(a.lasting, a.nodes[0], nil)
		}
		restarted <- err
	}()
	return errors.Join(flood(a), <-restarted)
}

// dropped reports the packets of the node that the network has dropped.
func dropped(a *attack) string {
	if a.witness == nil {
		return ""
	}
	n := a.witness.Dropped(a.nodes[0]) - a.lost
	return textIf(n > 0, "%d packets from and to %s were dropped", n, a.nodes[0])
}

// delayed reports the syncs of the node that were delayed, and a change of the leader.
func delayed(a *attack) string {
	if a.witness == nil {
		return ""
	}
	n, change := a.witness.Delayed(a.nodes[0]), newLeader(a)
	return textIf(n > 0, "%d fsyncs on %s were delayed%s", n, a.nodes[0], textIf(change != "", "; %s", change))
}
