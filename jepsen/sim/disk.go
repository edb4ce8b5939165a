package sim

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// disk holds what a node's data directory would. Each write is one transaction: it is complete or missing, and once the call has returned,
// it is durable. A disk belongs to one process of a node. The next process gets the disk that split returns.
type disk struct {
	base time.Duration // how long a sync takes without faults

	mu         sync.Mutex // guards what follows; never held while waiting
	rand       *rand.Rand
	condition  nemesis.Disk
	full       bool
	nearlyFull bool // the log has room, but a snapshot has none
	content    content
	pending    map[*write]struct{} // in progress
	taken      int                 // number of snapshots
	abandoned  chan struct{}       // closed by split; never changes
}

// content is the stored data.
type content struct {
	logs        map[uint64]*raft.Log
	first, last uint64
	stable      map[string][]byte
	snapshots   []*snapshot // oldest first
}

func (c content) clone() content {
	c.logs, c.stable, c.snapshots = maps.Clone(c.logs), maps.Clone(c.stable), slices.Clone(c.snapshots)
	return c
}

// write is a transaction in progress.
type write struct{ apply func(*content) }

func newDisk(base time.Duration, seed uint64) *disk {
	return &disk{
		base:    base,
		rand:    rand.New(rand.NewPCG(seed, 2)),
		content: content{logs: make(map[uint64]*raft.Log), stable: make(map[string][]byte)},
		pending: make(map[*write]struct{}),

		abandoned: make(chan struct{}),
	}
}

// split returns the disk for the next process after the current one died. For each write in progress, chance decides whether it is there.
// Later writes of the dead process return at once and have no effect.
func (d *disk) split() *disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	close(d.abandoned)
	next := d.successor(d.content)
	for w := range d.pending {
		if d.rand.IntN(2) == 0 {
			w.apply(&next.content)
		}
	}
	return next
}

// stored returns a copy of the content.
func (d *disk) stored() content {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.content.clone()
}

// with returns a disk with a copy of some content, and with the faults of this one. No process may be using this one.
func (d *disk) with(c content) *disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.successor(c)
}

// successor is with for callers that hold mu.
func (d *disk) successor(c content) *disk {
	next := newDisk(d.base, d.rand.Uint64())
	next.condition, next.full, next.taken, next.content = d.condition, d.full, d.taken, c.clone()
	next.nearlyFull = d.nearlyFull
	return next
}

// snapshots returns how many snapshots the node's processes have stored.
func (d *disk) snapshots() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.taken
}

func (d *disk) set(c nemesis.Disk) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.condition = c
}

func (d *disk) fill(full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full = full
}

func (d *disk) fillNearly(full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.nearlyFull = full
}

// faulty reports whether the disk has a fault.
func (d *disk) faulty() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.full || d.condition != nemesis.Disk{}
}

// write makes a durable change. It takes as long as a sync.
func (d *disk) write(apply func(*content)) error {
	w := &write{apply}
	d.mu.Lock()
	condition := d.condition
	wait := condition.SyncDelay
	if d.base > 0 {
		wait += d.base/2 + time.Duration(d.rand.Int64N(int64(d.base)))
	}
	if condition.WriteError || d.full {
		d.mu.Unlock()
		return fmt.Errorf("simulated disk: %w", syscall.ENOSPC)
	}
	d.pending[w] = struct{}{}
	d.mu.Unlock()
	select {
	case <-time.After(wait):
	case <-d.abandoned:
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.pending, w)
	if condition.SyncError {
		return fmt.Errorf("simulated disk: %w", syscall.EIO)
	}
	apply(&d.content)
	return nil
}

// FirstIndex, LastIndex, GetLog, StoreLog, StoreLogs and DeleteRange implement raft.LogStore.
func (d *disk) FirstIndex() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.content.first, nil
}

func (d *disk) LastIndex() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.content.last, nil
}

func (d *disk) GetLog(index uint64, log *raft.Log) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	stored, ok := d.content.logs[index]
	if !ok {
		return raft.ErrLogNotFound
	}
	*log = *stored
	return nil
}

func (d *disk) StoreLog(log *raft.Log) error { return d.StoreLogs([]*raft.Log{log}) }

func (d *disk) StoreLogs(logs []*raft.Log) error {
	copies := make([]raft.Log, len(logs))
	for i, log := range logs {
		copies[i] = *log // raft goes on using its own
	}
	return d.write(func(c *content) {
		for i := range copies {
			log := &copies[i]
			c.logs[log.Index] = log
			if c.first == 0 || log.Index < c.first {
				c.first = log.Index
			}
			c.last = max(c.last, log.Index)
		}
	})
}

func (d *disk) DeleteRange(from, to uint64) error {
	return d.write(func(c *content) {
		for index := max(from, c.first); index <= min(to, c.last); index++ {
			delete(c.logs, index)
		}
		c.bounds()
	})
}

// bounds computes the first and the last index again.
func (c *content) bounds() {
	for c.first <= c.last && c.logs[c.first] == nil {
		c.first++
	}
	for c.last >= c.first && c.last > 0 && c.logs[c.last] == nil {
		c.last--
	}
	if len(c.logs) == 0 {
		c.first, c.last = 0, 0
	}
}

// errKeyNotFound has the text that Raft compares with.
var errKeyNotFound = errors.New("not found")

// Set, Get, SetUint64 and GetUint64 implement raft.StableStore.
func (d *disk) Set(key, value []byte) error {
	name, kept := string(key), slices.Clone(value)
	return d.write(func(c *content) { c.stable[name] = kept })
}

func (d *disk) Get(key []byte) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	value, ok := d.content.stable[string(key)]
	if !ok {
		return nil, errKeyNotFound
	}
	return slices.Clone(value), nil
}

func (d *disk) SetUint64(key []byte, value uint64) error {
	return d.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

func (d *disk) GetUint64(key []byte) (uint64, error) {
	value, err := d.Get(key)
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(value), nil
}
