package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// instance is one data directory of a trial, on a machine of its own. Several instances may have the same node ID, and a copy
// also has the incarnation of its original. An address belongs to the instance that last started with it.
type instance struct {
	name        string // of the machine: the node ID, and a suffix for all but its first instance
	nodeID      string
	incarnation string
	oracle      *oracle
	foreign     bool // not a directory of the cluster under test: only its effect on that cluster is judged

	nextFlags   atomic.Pointer[flags]
	seed        atomic.Pointer[fsm.State] // of a recovery
	holds       atomic.Int32              // reasons for which it stays down
	released    chan struct{}             // capacity 1: holds has dropped
	leaving     atomic.Bool               // its removal was requested
	lagging     atomic.Bool               // it gets heartbeats, but no entries, as during a long snapshot
	preempted   atomic.Bool               // see strayJoined
	toldRemoved atomic.Bool               // one of its processes has learned of its removal
	revocations sync.Map                  // has the node IDs that it rejects as keys
	everApplied atomic.Uint64             // the highest index that any of its processes has applied
}

// flags are the peer addresses with which a process starts.
type flags struct {
	address string
	initial map[string]string
	join    []string
}

// server returns how Raft's configuration names the instance.
func (i *instance) server() raft.ServerAddress {
	return raft.ServerAddress(i.nodeID + "/" + i.incarnation)
}

func (i *instance) address() string { return i.nextFlags.Load().address }

// moveTo changes the address of the next process.
func (i *instance) moveTo(address string) {
	f := *i.nextFlags.Load()
	f.address = address
	i.nextFlags.Store(&f)
}

func (i *instance) up() bool { return i.holds.Load() == 0 }

// release undoes one hold.
func (i *instance) release() {
	i.holds.Add(-1)
	signal(i.released)
}

// hold crashes an instance, and keeps it down until release.
func (t *trial) hold(i *instance) {
	t.note(i.name, "goes down")
	i.holds.Add(1)
	t.crash(rand.N(2) == 0, i.name)
}

// newInstance adds an instance with an empty directory, or with a crash image of original unless that is nil. It starts at its
// first release.
func (t *trial) newInstance(id string, f flags, foreign bool, original *instance) *instance {
	i := &instance{name: id, nodeID: id, oracle: t.oracle, foreign: foreign, released: make(chan struct{}, 1)}
	if earlier := len(t.instancesWith(func(i *instance) bool { return i.nodeID == id })); earlier > 0 {
		i.name = fmt.Sprint(id, ".", earlier+1)
	}
	if foreign {
		i.oracle = newOracle()
	}
	i.nextFlags.Store(&f)
	i.holds.Store(1)
	m := &machine{id: i.name, incarnation: incarnationOf(i.name), disk: newDisk(t.plan.Sync, rand.Uint64())}
	var err error
	if original != nil {
		t.still()
		_ = t.bed.each([]string{original.name}, func(from *machine) {
			m.incarnation, m.disk = from.incarnation, m.disk.with(from.disk.stored())
			if from.files != nil {
				m.files, err = from.files.image(true)
			}
		})
	} else if t.plan.Files {
		m.files, err = newFiles(t.scratch)
	}
	t.fail(err)
	i.incarnation = m.incarnation
	t.bed.add(m)
	t.mu.Lock()
	t.instances = append(t.instances, i)
	t.mu.Unlock()
	t.tasks.Go(func() { t.supervise(i) })
	return i
}

// supervise starts an instance whenever it has no process and nothing holds it.
func (t *trial) supervise(i *instance) {
	for t.ctx.Err() == nil {
		if !i.up() {
			select {
			case <-i.released:
			case <-t.ctx.Done():
			}
			continue
		}
		err := t.bed.Start(t.ctx, i.name, nemesis.StartOptions{})
		if !i.foreign {
			t.fail(err)
		}
		if n := t.node(i.name); n != nil {
			t.awaitExit(n)
		}
		sleep(t.ctx, spread(rand.Float64(), 10*ms, t.plan.Downtime))
	}
}

// awaitExit waits for the end of a process, and checks that a healthy node neither exits nor believes that it was removed.
func (t *trial) awaitExit(n *trialNode) {
	var removed <-chan struct{}
	if n.node != nil {
		removed = n.node.Removed()
		if t.move != nil {
			t.move.serve(n)
		}
	}
	select {
	case <-removed:
		n.note("was removed:", n.node.RemovedBy())
		if !n.oracle.removed(n.server()) {
			n.check(fmt.Errorf("node is still a member, but reports that it was removed: %w", n.node.RemovedBy()))
		}
		n.toldRemoved.Store(true)
		n.reachIf(!n.foreign, memberRemoved)
		t.crash(false, n.id)
		sleep(t.ctx, 3*time.Second)
	case <-n.exited:
		t.crash(false, n.id)
		sleep(t.ctx, time.Second)
	case <-n.ctx.Done():
		t.count(countRestarts)
	case <-t.ctx.Done():
	}
}

// exit implements cluster.Config.Exit. A member may exit only if its disk has no room for the log, or for the restored state
// without which Raft cannot start.
func (n *trialNode) exit(reason error) {
	n.note("exits:", reason)
	full := errors.Is(reason, syscall.ENOSPC) && (!errors.Is(reason, errSnapshotTooLarge) || n.progress.term.Load() == 0)
	if errors.Is(reason, cluster.ErrWiped) && n.trial.strayJoined(n.nodeID) {
		n.preempted.Store(true)
	} else if !full && !n.oracle.removed(n.server()) {
		n.check(fmt.Errorf("node exited although it is healthy: %w", reason))
	}
	signal(n.exited)
}

// strayJoined reports whether the cluster has committed the join of an accidentally empty directory. The request can outlive its
// process and take effect once the ID is free. The replacement is then rejected until the operator removes the ID again.
func (t *trial) strayJoined(id string) bool {
	for _, stray := range t.instancesWith(func(i *instance) bool { return i.foreign && i.nodeID == id && i.incarnation == incarnationOf(i.name) }) {
		if t.oracle.recorded(stray.incarnation) {
			return true
		}
	}
	return false
}

// incarnationOf returns the incarnation of an instance that is not a copy.
func incarnationOf(name string) string { return "dir-" + name }

func (t *trial) instancesWith(match func(*instance) bool) []*instance {
	t.mu.Lock()
	all := slices.Clone(t.instances)
	t.mu.Unlock()
	return slices.DeleteFunc(all, func(i *instance) bool { return !match(i) })
}

// member reports whether an instance is a member or is to become one. The removal of a stray (see strayJoined) may hit it instead.
func (i *instance) member() bool {
	return !i.foreign && !i.leaving.Load() && !i.oracle.removed(i.server())
}

// present reports whether an instance is a member that nothing keeps from serving.
func (i *instance) present() bool { return i.member() && i.up() && !i.lagging.Load() }

func (i *instance) presentVoter() bool { return i.present() && i.oracle.votes(i.server()) }

// callable returns the names of the instances that clients may call, at least one.
func (t *trial) callable() (names []string) {
	for _, i := range t.instancesWith(func(i *instance) bool { return !i.foreign && i.up() }) {
		names = append(names, i.name)
	}
	if names == nil {
		return t.bed.nodes[:1]
	}
	return names
}

func (t *trial) anyNode() string {
	names := t.callable()
	return names[rand.N(len(names))]
}

// machines returns the names of all instances.
func (t *trial) machines() (names []string) {
	for _, i := range t.instancesWith(func(*instance) bool { return true }) {
		names = append(names, i.name)
	}
	return names
}
