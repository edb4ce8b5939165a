package trust

import (
	"cmp"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/lineage"
)

// Peers is what a node has learned about other nodes outside the log. It is safe for concurrent use.
type Peers struct {
	Suspension Condition // why this node rejects reads and writes
	Obstacle   Condition // what may explain that it has no leader
	ProbedBy   Condition // before this node belongs to a cluster: which working cluster has probed it

	lasts    time.Duration
	changed  chan struct{} // capacity 1
	replaced atomic.Bool   // record.ReplacedBy is set; every request reads it
	yielded  atomic.Bool   // likewise for record.YieldedTo
	floor    atomic.Uint64 // likewise, a copy of record.Floor

	mu       sync.Mutex // guards what follows
	record   Record
	contacts map[string]Contact // by ID
}

// Record is the part of Peers that outlasts a restart.
type Record struct {
	Cluster  string            `json:"cluster,omitempty"`  // this node's cluster ID
	Claimant string            `json:"claimant,omitempty"` // the node whose Claim led to NeverBootstrap, or to which this one had to Yield
	Diverged map[string]string `json:"diverged,omitempty"` // incarnations by ID; the evidence goes when logs are compacted

	ReplacedBy string `json:"replacedBy,omitempty"` // ID of the cluster that Succeeds this node's; never cleared
	YieldedTo  string `json:"yieldedTo,omitempty"`  // a node of another cluster that has served since this one was restored; never cleared
	Regrown    bool   `json:"regrown,omitempty"`    // this node's restored cluster has had three members; never cleared
	Floor      uint64 `json:"floor,omitempty"`      // a revision of a cluster that has yielded, until this node's cluster has exceeded it
	Reverted   uint64 `json:"reverted,omitempty"`   // the last term of which this node, as its leader, has lost entries
}

// Contact is the last contact with a member's process.
type Contact struct {
	Incarnation, Process string
	Committed            lineage.Point
	LogEnd               lineage.Point
	At                   time.Time // zero unless it has responded to a probe
	since                time.Time // when it first reported Committed
}

// NewPeers continues from a stored record. lasts is how long the node acts on something that a peer has said and not repeated.
func NewPeers(stored Record, lasts time.Duration) *Peers {
	if stored.Diverged == nil {
		stored.Diverged = make(map[string]string)
	}
	p := &Peers{
		Suspension: Condition{lasts: lasts}, Obstacle: Condition{lasts: lasts}, ProbedBy: Condition{lasts: lasts},
		lasts: lasts, changed: make(chan struct{}, 1), record: stored, contacts: make(map[string]Contact),
	}
	p.replaced.Store(stored.ReplacedBy != "")
	p.yielded.Store(stored.YieldedTo != "")
	p.floor.Store(stored.Floor)
	return p
}

// Record returns a copy of what the node must store.
func (p *Peers) Record() Record {
	p.mu.Lock()
	defer p.mu.Unlock()
	record := p.record
	record.Diverged = maps.Clone(record.Diverged)
	return record
}

// Changed receives a value after Record has changed.
func (p *Peers) Changed() <-chan struct{} { return p.changed }

// LearnCluster sets the cluster ID, unless it is known.
func (p *Peers) LearnCluster(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if id != "" && p.record.Cluster == "" {
		p.record.Cluster = id
		p.signal()
	}
}

// ClaimedBy records the first claimant.
func (p *Peers) ClaimedBy(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record.Claimant = cmp.Or(p.record.Claimant, id)
}

// ReplaceBy records the successor of this node's cluster, and reports whether it is the first.
func (p *Peers) ReplaceBy(cluster string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record.ReplacedBy = cmp.Or(p.record.ReplacedBy, cluster)
	p.signal()
	return !p.replaced.Swap(true)
}

// Replaced returns an error after ReplaceBy. The node must then neither serve, nor help its former members to a quorum.
func (p *Peers) Replaced() error {
	if !p.replaced.Load() {
		return nil
	}
	return fmt.Errorf("this node's cluster was replaced by cluster %s in a recovery or restore: "+
		"stop this node. To add the node to the new cluster, run `leasehold repair --config` with the node's serve.yaml, and start the node again. The repair discards writes that only the old cluster has", p.Record().ReplacedBy)
}

// YieldTo records a node of the cluster to which this node's yields, and reports whether it is the first.
func (p *Peers) YieldTo(rival string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.record.YieldedTo != "" || rival == "" {
		return false
	}
	p.record.YieldedTo = rival
	p.yielded.Store(true)
	p.signal()
	return true
}

// Yielded returns an error after YieldTo. The node must then neither serve, nor replace another cluster.
func (p *Peers) Yielded() error {
	if !p.yielded.Load() {
		return nil
	}
	return fmt.Errorf("another cluster (%s) has served since this cluster was recovered or restored, so this node stays out and keeps its data. "+
		"To keep the other cluster's writes, stop this node and run `leasehold repair --abandon-recovery`. "+
		"To keep this node's writes, stop all nodes and run `leasehold recover --force` here. `leasehold status` has the whole commands", p.Record().YieldedTo)
}

// NoteRegrown sets Record.Regrown.
func (p *Peers) NoteRegrown() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record.Regrown = true
}

// Floor returns Record.Floor.
func (p *Peers) Floor() uint64 { return p.floor.Load() }

// RaiseFloor sets Record.Floor, unless that is higher already.
func (p *Peers) RaiseFloor(revision uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if revision > p.record.Floor {
		p.setFloor(revision)
	}
}

// ClearFloor resets Record.Floor, unless it has risen above revision.
func (p *Peers) ClearFloor(revision uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if revision >= p.record.Floor {
		p.setFloor(0)
	}
}

func (p *Peers) setFloor(revision uint64) {
	p.record.Floor = revision
	p.floor.Store(revision)
	p.signal()
}

// Abstain sets Record.Reverted, unless the witness that has the lost entries has diverged.
func (p *Peers) Abstain(witness string, term uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, diverged := p.record.Diverged[witness]; !diverged {
		p.record.Reverted = term
		p.signal()
	}
}

// EndAbstention is for a node that has committed other entries in place of the lost ones. It can never catch up, and its side has a majority.
func (p *Peers) EndAbstention() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record.Reverted = 0
	p.signal()
}

// Disconnected returns an error if this node must exchange no Raft traffic with a peer.
func (p *Peers) Disconnected(id string) error { return cmp.Or(p.Replaced(), p.DivergedFrom(id)) }

// Meet records a contact. A conflict ends if the member has another data directory now.
func (p *Peers) Meet(id string, contact Contact) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if contact.since = contact.At; contact.Committed == p.contacts[id].Committed {
		contact.since = p.contacts[id].since
	}
	p.contacts[id] = contact
	if former, diverged := p.record.Diverged[id]; diverged && former != contact.Incarnation {
		delete(p.record.Diverged, id)
		p.signal()
	}
}

// LastContact returns the zero value if there was none in this run.
func (p *Peers) LastContact(id string) Contact {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.contacts[id]
}

// Recent returns the contacts that have not expired, except those of diverged members.
func (p *Peers) Recent() map[string]Contact {
	p.mu.Lock()
	defer p.mu.Unlock()
	recent := maps.Clone(p.contacts)
	maps.DeleteFunc(recent, func(id string, contact Contact) bool {
		_, diverged := p.record.Diverged[id]
		return diverged || time.Since(contact.At) >= p.lasts
	})
	return recent
}

// Diverge records a conflict with a member's data directory, and reports whether it is new. A new one implies EndAbstention.
func (p *Peers) Diverge(id, incarnation string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, known := p.record.Diverged[id]
	p.record.Diverged[id] = incarnation
	if !known {
		p.record.Reverted = 0
		p.signal()
	}
	return !known
}

// Reconcile ends a conflict, if there is one.
func (p *Peers) Reconcile(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.record.Diverged[id]; known {
		delete(p.record.Diverged, id)
		p.signal()
	}
}

// DivergedFrom returns an error if a peer's history conflicts with this node's.
func (p *Peers) DivergedFrom(id string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, diverged := p.record.Diverged[id]; diverged {
		return ConflictWith(id)
	}
	return nil
}

func (p *Peers) signal() {
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

// Condition is an error that expires.
type Condition struct {
	lasts   time.Duration
	current atomic.Pointer[expiring]
}

type expiring struct {
	reason error
	until  time.Time
}

// Set replaces the error and restarts its time.
func (c *Condition) Set(reason error) { c.SetAtLeast(0, reason) }

// SetAtLeast is Set for an error that may have to last longer than usual.
func (c *Condition) SetAtLeast(duration time.Duration, reason error) {
	for {
		last, next := c.current.Load(), &expiring{reason, time.Now().Add(max(duration, c.lasts))}
		if last != nil && last.until.After(next.until) {
			next.until = last.until
		}
		if c.current.CompareAndSwap(last, next) {
			return
		}
	}
}

// Err returns the error, or nil once it has expired.
func (c *Condition) Err() error {
	if e := c.current.Load(); e != nil && time.Now().Before(e.until) {
		return e.reason
	}
	return nil
}
