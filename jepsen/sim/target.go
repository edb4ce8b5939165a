package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/nemesis"
)

var _ nemesis.Target = (*testbed)(nil)

// Nodes implements nemesis.Target, as do the methods below.
func (b *testbed) Nodes() []string { return b.nodes }

// Supports accepts everything but a wrong clock on one node. Of the kinds of damage, only Wipe is possible.
func (b *testbed) Supports(c nemesis.Capability) error {
	switch c {
	case nemesis.CanSetClock:
		return fmt.Errorf("%w: all simulated nodes share one clock", nemesis.ErrUnsupported)
	}
	return nil
}

// Sample asks a node over the link that clients use.
func (b *testbed) Sample(ctx context.Context, node string) (history.Sample, error) {
	b.mu.Lock()
	m, err := b.machine(node)
	if err != nil {
		b.mu.Unlock()
		return history.Sample{}, err
	}
	hash := time.Since(m.hashed) >= hashEvery
	if hash {
		m.hashed = time.Now()
	}
	b.mu.Unlock()
	return b.ask(ctx, node, hash)
}

// hashEvery is how often a node computes the hash of its state, which costs more than any other request.
const hashEvery = 10 * time.Second

func (b *testbed) ask(ctx context.Context, node string, hash bool) (history.Sample, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := b.network.link(nemesis.Client, node).pass(ctx); err != nil {
		return history.Sample{}, fmt.Errorf("failed to get the status of %s: %w", node, err)
	}
	p := b.enter(node)
	if p == nil {
		return history.Sample{}, fmt.Errorf("failed to get the status of %s: %w", node, errRefused)
	}
	defer p.requests.Done()
	sample := p.sample(hash)
	if err := b.network.link(node, nemesis.Client).pass(ctx); err != nil {
		return history.Sample{}, fmt.Errorf("failed to get the status of %s: %w", node, err)
	}
	return sample, nil
}

// Kill removes processes. As a kernel would, it closes their connections. Peers and clients notice that as far as the links allow.
func (b *testbed) Kill(nodes ...string) error { return b.each(nodes, b.remove) }

// PowerLoss is like Kill, but the machine is gone too, so peers notice nothing until the node starts again.
func (b *testbed) PowerLoss(nodes ...string) error { return b.each(nodes, b.cutPower) }

// Start starts a process with what the disk holds.
func (b *testbed) Start(_ context.Context, node string, life nemesis.StartOptions) error {
	own, err := b.settings.with(life)
	if err != nil {
		return err
	}
	b.mu.Lock()
	m, err := b.machine(node)
	if err != nil || m.proc != nil || m.starting || b.closed {
		b.mu.Unlock()
		return err
	}
	p := &process{id: node, disk: m.disk, files: m.files, opened: make(chan struct{})}
	p.ctx, p.end = context.WithCancel(context.Background())
	m.proc, m.starting = p, true
	b.starts++
	m.mayExit = m.wiped || m.disk.faulty()
	if m.powerOn != nil {
		m.powerOn()
		m.powerOn = nil
	}
	b.mu.Unlock()
	// Opening takes simulated time, and that stands still while a goroutine waits for a mutex.
	err = p.start(m.incarnation, b.network, own, b.exited)
	b.mu.Lock()
	defer b.mu.Unlock()
	m.starting = false
	if err == nil || m.proc != p {
		return nil
	}
	b.remove(m)
	return fmt.Errorf("%s: %w", node, err)
}

// Stop ends a process gracefully.
func (b *testbed) Stop(ctx context.Context, node string) error {
	b.mu.Lock()
	m, err := b.machine(node)
	if err != nil || m.proc == nil || m.starting || m.stopping || m.proc.node == nil {
		b.mu.Unlock()
		return err
	}
	p := m.proc
	m.stopping = true
	b.mu.Unlock()
	err = p.stop(ctx)
	b.mu.Lock()
	defer b.mu.Unlock()
	if m.proc == p {
		m.proc, m.stopping = nil, false
		b.thaw(m)
	}
	if err != nil && m.mayExit {
		return nil
	}
	return err
}

// Pause holds back everything that a node sends or is sent. The node itself goes on working, because the simulator cannot stop its
// goroutines. Its clock goes on too, as that of a paused process does.
func (b *testbed) Pause(nodes ...string) error { return b.each(nodes, b.freeze) }

// Resume ends a Pause. Everything that was held back arrives.
func (b *testbed) Resume(nodes ...string) error { return b.each(nodes, b.thaw) }

// Transfer asks one node after another, until one transfers leadership.
func (b *testbed) Transfer(ctx context.Context, to string) error {
	var problems []error
	for _, node := range b.nodes {
		p := b.enter(node)
		if p == nil {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, transferTime)
		_, err := p.node.TransferLeadership(asking, to)
		cancel()
		p.requests.Done()
		if err == nil {
			return nil
		}
		problems = append(problems, err)
	}
	return fmt.Errorf("failed to transfer leadership: %w", errors.Join(problems...))
}

// transferTime is how long one node may take for that.
const transferTime = 8 * time.Second

// Link sets the condition of a link between nodes, or between a node and the clients.
func (b *testbed) Link(from, to string, c nemesis.Condition) error { return b.network.set(from, to, c) }

// Disk sets the faults of a disk. They stay after a restart.
func (b *testbed) Disk(node string, d nemesis.Disk) error {
	return b.each([]string{node}, func(m *machine) {
		m.mayExit = m.mayExit || d != nemesis.Disk{}
		m.disk.set(d)
	})
}

// Fill fills a disk, or frees the space again.
func (b *testbed) Fill(node string, full bool) error {
	return b.each([]string{node}, func(m *machine) {
		m.mayExit = m.mayExit || full
		m.disk.fill(full)
	})
}

// Damage replaces the disk by an empty one. It supports only Wipe, because simulated disks have no files.
func (b *testbed) Damage(node string, d nemesis.Damage, seed uint64) (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	m, err := b.machine(node)
	switch {
	case err != nil:
		return "", err
	case m.proc != nil:
		return "", fmt.Errorf("%s is still running", node)
	case d != nemesis.Wipe:
		return "", fmt.Errorf("%w: simulated disks have no files", nemesis.ErrUnsupported)
	}
	m.wiped = true
	m.disk = m.disk.with(newDisk(m.disk.base, seed).content)
	m.incarnation = fmt.Sprintf("%s, made with %d", node, seed)
	return "removed everything", nil
}

// Keep copies the disk of a node that is down.
func (b *testbed) Keep(node string) error {
	return b.each([]string{node}, func(m *machine) { m.kept, m.keptAs = new(m.disk.stored()), m.incarnation })
}

// Restore gives back what Keep copied.
func (b *testbed) Restore(node string) error {
	return b.each([]string{node}, func(m *machine) {
		if m.kept != nil {
			m.disk, m.incarnation, m.wiped = m.disk.with(*m.kept), m.keptAs, false
		}
	})
}

// Alive reports whether a node's process exists.
func (b *testbed) Alive(node string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	m := b.machines[node]
	return m != nil && m.proc != nil
}

// Clock accepts only offset 0, because all simulated nodes have the same clock.
func (b *testbed) Clock(_ string, offset time.Duration) error {
	if offset == 0 {
		return nil
	}
	return b.Supports(nemesis.CanSetClock)
}
