package changefeed

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/cluster/internal/vary"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/seeded"
)

// Dispatcher delivers changes to the watches (Readers) of a node. While there is at least one Reader,
// one goroutine tails the history and wakes only the Readers whose Interest matches a change, so unrelated changes cost a watch nothing.
//
// After waking many Readers, the goroutine pauses for a time proportional to their number. Changes that arrive during the pause are sent to
// each client in one write, and the fan-out cannot starve the API writes that cause it.
type Dispatcher struct {
	vary     vary.Func
	node     Node
	history  func() *fsm.History
	began    time.Time // the time from which now counts
	delivery prometheus.Histogram

	// position is the revision that the goroutine has reached. It has rung the readers for every change up to it.
	position atomic.Uint64

	mu     sync.Mutex // guards what follows
	groups map[Interest]*group
	count  int
	round  uint64
	run    *pursuit // nil while no goroutine runs
}

// Node holds the methods of a cluster node that the package needs. *cluster.Node implements it, and states their contracts.
type Node interface {
	State() *fsm.State
	History() *fsm.History
	Serving() <-chan struct{}
}

// pursuit is one run of the goroutine.
type pursuit struct {
	stop  chan struct{} // ends it when closed
	since atomic.Int64  // no change without a ring arrived before this time, in nanoseconds of now; 0 while there is no such change
}

// Interest is the set of keys that may concern a reader: one object, all of a namespace, or all of a resource.
type Interest struct{ Resource, Namespace, Name string }

// Namespaces is the interest in namespaces: every change of a stored Namespace, and the creation and deletion of all other objects, since
// a namespace exists as long as it has objects.
var Namespaces = Interest{Resource: "namespaces"}

// group holds all readers with the same interest.
type group struct {
	members []*Reader
	round   uint64 // last round in which its members were rung
}

const (
	followBatch = 1024
	wakeCost    = 20 * time.Microsecond // rough cost of ringing one reader, the write to its client included
	shortPause  = 200 * time.Microsecond
	longPause   = 50 * time.Millisecond
	stallCheck  = time.Second

	// lastWait limits how long a pending write may take after its reader is over.
	lastWait = time.Second

	// stallTimeout limits how long a client may take no data.
	stallTimeout = 30 * time.Second
)

// varying is a simulator's Node, which replaces constants as cluster.Simulation.Vary does.
type varying interface {
	Vary(name string, value, least int64) int64
}

// New returns the Dispatcher of a node, for all servers that the node has.
func New(node Node) *Dispatcher {
	d := &Dispatcher{node: node, history: node.History, began: time.Now(), delivery: newDelivery(), groups: make(map[Interest]*group)}
	if simulated, ok := node.(varying); ok {
		d.vary = simulated.Vary
	}
	return d
}

// now returns the nanoseconds since began, by the monotonic clock. It is never 0.
func (d *Dispatcher) now() int64 { return int64(time.Since(d.began)) + 1 }

// at converts a result of now to a time.
func (d *Dispatcher) at(now int64) time.Time { return d.began.Add(time.Duration(now)) }

// join makes a reader be rung for every later change. After joining, the reader must read the history to its end once for earlier changes.
func (d *Dispatcher) join(r *Reader) {
	d.mu.Lock()
	defer d.mu.Unlock()
	g := d.groups[r.interest]
	if g == nil {
		g = new(group)
		d.groups[r.interest] = g
	}
	r.place = len(g.members)
	g.members = append(g.members, r)
	d.count++
	if d.run == nil {
		d.position.Store(d.node.State().Revision())
		d.run = &pursuit{stop: make(chan struct{})}
		d.run.since.Store(d.now())
		go d.follow(d.run)
	}
}

func (d *Dispatcher) leave(r *Reader) {
	d.mu.Lock()
	defer d.mu.Unlock()
	g := d.groups[r.interest]
	last := g.members[len(g.members)-1]
	g.members[r.place], last.place = last, r.place
	g.members[len(g.members)-1] = nil
	g.members = g.members[:len(g.members)-1]
	if len(g.members) == 0 {
		delete(d.groups, r.interest)
	}
	if d.count--; d.count == 0 {
		close(d.run.stop)
		d.run = nil
	}
}

func (d *Dispatcher) follow(run *pursuit) {
	stalls := time.NewTicker(stallCheck)
	defer stalls.Stop()
	since := d.now()
	for {
		looked, newest := d.now(), d.node.State().Revision()
		events, more, err := d.history().After(d.position.Load(), vary.Constant(d.vary, "followBatch", followBatch, 1))
		if err == nil && len(events) == 0 {
			run.since.Store(0)
			select {
			case <-more:
			case <-stalls.C:
				d.abortStalled()
			case <-run.stop:
				return
			}
			since = d.now()
			run.since.Store(since)
			continue
		}
		rung, running := d.ring(run, events, since, err != nil)
		if !running {
			return
		}
		if d.position.Load() >= newest { // the remaining events arrived after looked
			since = looked
			run.since.Store(since)
		}
		if pause := time.Duration(rung) * wakeCost; pause > shortPause {
			time.Sleep(min(pause, longPause))
		}
		select {
		case <-stalls.C:
			d.abortStalled()
		default:
		}
	}
}

// ring wakes the readers that events may concern, and returns how many. No event is older than since. running is false if this run of the
// goroutine has been stopped.
func (d *Dispatcher) ring(run *pursuit, events []fsm.Event, since int64, gap bool) (rung int, running bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.run != run {
		return 0, false
	}
	if gap { // an installed snapshot has skipped revisions that this node's history does not have
		reached := d.node.State().Revision()
		for _, g := range d.groups {
			for _, r := range g.members {
				r.lost.Store(!seeded.WatchGapAfterSnapshot)
				rung += r.ring(reached, since)
			}
		}
		// After the rings, as below: otherwise a bookmark could cover events that were skipped.
		d.position.Store(reached)
		return rung, true
	}
	d.round++
	for at := range events {
		key := events[at].Object.Key
		revision := events[at].Revision
		rung += d.groups[Interest{key.Resource, "", ""}].ring(d.round, revision, since)
		rung += d.groups[Interest{key.Resource, key.Namespace, ""}].ring(d.round, revision, since)
		rung += d.groups[Interest{key.Resource, key.Namespace, key.Name}].ring(d.round, revision, since)
		if events[at].Type != fsm.Modified {
			rung += d.groups[Namespaces].ring(d.round, revision, since)
		}
	}
	// After the rings: if a reader sees this position and no ring, no unread change up to here concerns it.
	d.position.Store(events[len(events)-1].Revision)
	return rung, true
}

// ring wakes all members, at most once in a round. They begin to read at the round's first event of interest.
func (g *group) ring(round, revision uint64, since int64) (rung int) {
	if g == nil || g.round == round {
		return 0
	}
	g.round = round
	for _, r := range g.members {
		rung += r.ring(revision, since)
	}
	return rung
}

// abortStalled ends the writes to clients that have taken nothing for too long.
func (d *Dispatcher) abortStalled() {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.now()
	for _, g := range d.groups {
		for _, r := range g.members {
			since := r.writing.Load()
			if since == 0 {
				continue
			}
			if took := time.Duration(now - since); took > stallTimeout || took > lastWait && r.over(d.at(now)) {
				r.abort()
			}
		}
	}
}
