package sim

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// testbed is a cluster in this process. It is the nemesis.Target of a simulation.
type testbed struct {
	network  *network
	settings *settings
	nodes    []string

	ctx   context.Context // ends with the testbed
	end   context.CancelFunc
	tasks sync.WaitGroup // goroutines that end with the testbed, and those of cleanUp

	mu        sync.Mutex // guards what follows
	machines  map[string]*machine
	starts    int      // of processes
	snapshots int      // stored on all disks; set by close
	exits     []string // processes that ended themselves without a reason
	closed    bool
}

// machine holds the parts of a node that outlive its process.
type machine struct {
	id          string
	incarnation string
	disk        *disk
	files       *files   // replace disk, unless nil
	proc        *process // nil while down
	powerOn     func()   // nil unless it lost power and has not started again
	paused      bool
	starting    bool
	stopping    bool
	kept        *content
	keptAs      string    // the incarnation of kept
	mayExit     bool      // its disk fails or was replaced, so its process may end itself
	wiped       bool      // its disk was replaced by an empty one
	hashed      time.Time // when its hash was last computed
}

// peerPort follows a node's ID in its address.
const peerPort = ".example:7000"

// timing is how long packets and syncs take without faults.
type timing struct{ link, sync time.Duration }

// newTestbed returns a cluster of size nodes, all down.
func newTestbed(size int, s *settings, t timing, seed uint64) *testbed {
	b := &testbed{settings: s, machines: make(map[string]*machine)}
	b.ctx, b.end = context.WithCancel(context.Background())
	s.Initial = make(map[string]string)
	for i := range size {
		id := fmt.Sprintf("node-%d", i+1)
		b.nodes = append(b.nodes, id)
		s.Initial[id] = id + peerPort
		b.machines[id] = &machine{id: id, incarnation: fmt.Sprintf("%s, made first", id), disk: newDisk(t.sync, seed+uint64(i))}
	}
	b.network = newNetwork(append([]string{nemesis.Client}, b.nodes...), t.link, seed)
	return b
}

// add adds a machine, or replaces one that has never run.
func (b *testbed) add(m *machine) {
	b.network.add(m.id)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.machines[m.id] = m
}

// client returns an HTTP client for a node.
func (b *testbed) client(node string) *http.Client {
	return &http.Client{Transport: &clientTransport{testbed: b, node: node}}
}

// enter returns the process of a node, or nil if none accepts requests. The caller must call requests.Done when its request is answered.
func (b *testbed) enter(node string) *process {
	b.mu.Lock()
	defer b.mu.Unlock()
	m := b.machines[node]
	if m == nil || m.proc == nil || m.starting || m.stopping {
		return nil
	}
	m.proc.requests.Add(1)
	return m.proc
}

// spawn runs f in its own goroutine. close waits for it.
func (b *testbed) spawn(f func(ctx context.Context)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.closed {
		b.tasks.Go(func() { f(b.ctx) })
	}
}

// close stops all nodes and returns when every goroutine has ended.
func (b *testbed) close() error {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	var problems []error
	for _, id := range b.nodes {
		_ = b.Resume(id)
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		problems = append(problems, b.Stop(ctx, id))
		cancel()
	}
	b.end()
	b.tasks.Wait()
	for _, id := range b.nodes {
		b.snapshots += b.machines[id].disk.snapshots()
	}
	// Packets on their way arrive, and goroutines that wait for them end. Time in a bubble stops when its first goroutine ends.
	time.Sleep(time.Minute)
	return errors.Join(problems...)
}

// exited is called when a process ends itself.
func (b *testbed) exited(of *process, reason error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	m := b.machines[of.id]
	if m.proc != of {
		return // it was dead already
	}
	if !m.mayExit {
		b.exits = append(b.exits, fmt.Sprintf("%s exited: %v", m.id, reason))
	}
	b.remove(m)
}

// cutPower is remove, but peers notice nothing until the node starts again. The caller holds mu.
func (b *testbed) cutPower(m *machine) {
	if m.proc != nil {
		m.powerOn = b.network.powerOff(m.proc)
		b.remove(m)
	}
}

// remove ends a process at once, and closes its connections. What it still sends or writes has no effect. The caller holds mu.
func (b *testbed) remove(m *machine) {
	p := m.proc
	if p == nil {
		return
	}
	b.network.hangUp(p)
	p.end()
	m.disk = p.disk.split()
	m.proc, m.stopping = nil, false
	b.thaw(m)
	b.tasks.Go(p.cleanUp)
}

// The caller of freeze and thaw holds mu.
func (b *testbed) freeze(m *machine) {
	if !m.paused && m.proc != nil {
		m.paused = true
		b.network.freeze(m.id, 1)
	}
}

func (b *testbed) thaw(m *machine) {
	if m.paused {
		m.paused = false
		b.network.freeze(m.id, -1)
	}
}

// machine returns the machine of a node. The caller holds mu.
func (b *testbed) machine(node string) (*machine, error) {
	m := b.machines[node]
	if m == nil {
		return nil, fmt.Errorf("unknown node %q", node)
	}
	return m, nil
}

// each calls do with the machines of nodes, and holds mu meanwhile.
func (b *testbed) each(nodes []string, do func(*machine)) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, node := range nodes {
		if _, err := b.machine(node); err != nil {
			return err
		}
	}
	for _, node := range nodes {
		do(b.machines[node])
	}
	return nil
}
