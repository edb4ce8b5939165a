package raftnet

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/vary"
)

// deferFor is the longest that a follower waits for an entry, or for a commit index, which no caller on it waits for.
const deferFor = 10 * time.Millisecond

// deferral lets a follower take several entries with one call and one sync. While entries follow each other within deferFor, each
// goes at once only to the followers whose callers wait for it, and to as many more as a quorum needs. The call to any other
// follower waits until that follower is needed, at most deferFor, and then takes the newer entries along.
//
// deferral only delays calls, as a network may. Raft alone counts acknowledgements.
type deferral struct {
	mu       sync.Mutex // guards all below, and the peers' fields; never held across a wait
	peers    map[raft.ServerID]*deferredPeer
	expected bool            // Expect was called for the next entry
	waiting  []raft.ServerID // its argument
	last     uint64          // the entry that was appended last
	lastAt   time.Time
	everyone uint64 // all followers get the log up to here at once
}

type deferredPeer struct {
	id       raft.ServerID
	needs    uint64        // it gets the log up to here at once
	slowAt   uint64        // the last entry for which it was not prompt
	wake     chan struct{} // capacity 1: its call may be due
	caughtUp time.Time     // when it last acknowledged entries up to the end of the log
	took     time.Duration // moving average of such calls
}

// DeferFor returns how long a follower may go without an entry or a commit index that it does not wait for.
func (t *Transport) DeferFor() time.Duration {
	return vary.Constant(t.Vary, "deferFor", deferFor, deferFor/10)
}

// Expect names the nodes whose callers wait for the next entry. Without it, an entry goes to all followers at once.
func (t *Transport) Expect(waiting []raft.ServerID) {
	d := &t.deferral
	d.mu.Lock()
	defer d.mu.Unlock()
	d.expected, d.waiting = true, waiting
}

// Hurry makes a follower get the log up to index at once.
func (t *Transport) Hurry(id raft.ServerID, index uint64) {
	d := &t.deferral
	d.mu.Lock()
	defer d.mu.Unlock()
	d.peer(id).hurry(index)
}

// Undeferred returns the last entry for which a follower took no part in deferral: the cluster was quiet, or the follower slow.
func (t *Transport) Undeferred(id raft.ServerID) uint64 {
	t.deferral.mu.Lock()
	defer t.deferral.mu.Unlock()
	return max(t.deferral.everyone, t.deferral.peer(id).slowAt)
}

// Log returns the store that Raft must use for calls to be deferred. maxEntries bounds the entries of one call. Call Log before Raft
// starts.
func (t *Transport) Log(store raft.LogStore, maxEntries int) raft.LogStore {
	t.log, t.maxEntries = store, maxEntries
	return observedLog{store, t}
}

// observedLog tells the transport of each entry, since Raft tells nothing to a replication whose call waits.
type observedLog struct {
	raft.LogStore
	transport *Transport
}

func (l observedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l observedLog) StoreLogs(entries []*raft.Log) error {
	err := l.LogStore.StoreLogs(entries)
	if err == nil && len(entries) > 0 {
		l.transport.appended(entries[len(entries)-1])
	}
	return err
}

// appended decides which followers get an entry at once.
func (t *Transport) appended(entry *raft.Log) {
	d, r, now := &t.deferral, t.raft.Load(), time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	deferring := r != nil && d.expected && entry.Type == raft.LogCommand && now.Sub(d.lastAt) < t.DeferFor()
	d.expected, d.last, d.lastAt = false, entry.Index, now
	if deferring && d.hurryQuorum(r.GetConfiguration().Configuration().Servers, t.self, t.DeferFor()) {
		return
	}
	d.everyone = entry.Index
	for _, p := range d.peers {
		signal(p.wake)
	}
}

// hurryQuorum sends the last entry to the followers that wait for it or are slow, and then to the fastest others until the prompt
// ones are a quorum. It returns false if there are too few of those. A prompt follower has caught up lately, and takes at most a fifth
// of limit longer than the fastest: all later entries wait for that quorum.
func (d *deferral) hurryQuorum(servers []raft.Server, self raft.ServerID, limit time.Duration) bool {
	lately := func(p *deferredPeer) bool { return d.lastAt.Sub(p.caughtUp) < 3*limit }
	fastest := limit
	for _, p := range d.peers {
		if lately(p) {
			fastest = min(fastest, p.took)
		}
	}
	var spare []*deferredPeer
	voters, counted := 0, 0
	for _, server := range servers {
		vote := 0
		if server.Suffrage == raft.Voter {
			vote = 1
		}
		voters += vote
		if server.ID == self {
			counted += vote
			continue
		}
		switch p := d.peer(server.ID); {
		case !lately(p) || p.took > fastest+limit/5:
			p.slowAt = d.last
			p.hurry(d.last)
		case slices.Contains(d.waiting, p.id):
			p.hurry(d.last)
			counted += vote
		case vote == 1:
			spare = append(spare, p)
		}
	}
	missing := max(0, voters/2+1-counted)
	if missing > len(spare) {
		return false
	}
	slices.SortStableFunc(spare, func(a, b *deferredPeer) int { return cmp.Compare(a.took, b.took) })
	for _, p := range spare[:missing] {
		p.hurry(d.last)
	}
	return true
}

// awaitTurn returns when an append is due. If it has waited, it adds what has happened meanwhile to req. It returns the end of the log.
func (t *Transport) awaitTurn(id raft.ServerID, req *raft.AppendEntriesRequest) (last uint64) {
	wake, last := t.mayWait(id, req)
	if wake == nil {
		return last
	}
	timer := time.NewTimer(t.DeferFor())
	defer timer.Stop()
	for due := false; wake != nil && !due; wake, last = t.mayWait(id, req) {
		select {
		case <-wake:
		case <-timer.C:
			due = true
		case <-t.closed:
			return last
		}
	}
	t.extend(req, last)
	return last
}

// mayWait returns nil if an append is due, and else the channel that says when to ask again.
func (t *Transport) mayWait(id raft.ServerID, req *raft.AppendEntriesRequest) (wake <-chan struct{}, last uint64) {
	d := &t.deferral
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.peer(id)
	if d.everyone >= d.last || req.PrevLogEntry < max(p.needs, d.everyone) || len(req.Entries) >= t.maxEntries || time.Since(d.lastAt) >= t.DeferFor() {
		return nil, d.last
	}
	return p.wake, d.last
}

// extend adds the entries up to last and the newest commit index to req, in place as trim does. They are those of the request's term
// only if inTerm succeeds afterwards.
func (t *Transport) extend(req *raft.AppendEntriesRequest, last uint64) {
	for next := end(req) + 1; next <= last && len(req.Entries) < t.maxEntries; next++ {
		entry := new(raft.Log)
		if t.log.GetLog(next, entry) != nil {
			break // Raft reads it again for its next call
		}
		req.Entries = append(req.Entries, entry)
	}
	req.LeaderCommitIndex = t.raft.Load().CommitIndex()
}

// caughtUp records that a follower has acknowledged entries up to the end of the log, in a call that was sent at sent.
func (d *deferral) caughtUp(id raft.ServerID, sent time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.peer(id)
	p.caughtUp = time.Now()
	p.took += (p.caughtUp.Sub(sent) - p.took) / 8
}

func (d *deferral) forget(id raft.ServerID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.peers, id)
}

// peer needs the lock.
func (d *deferral) peer(id raft.ServerID) *deferredPeer {
	p := d.peers[id]
	if p == nil {
		if d.peers == nil {
			d.peers = make(map[raft.ServerID]*deferredPeer)
		}
		p = &deferredPeer{id: id, wake: make(chan struct{}, 1)}
		d.peers[id] = p
	}
	return p
}

func (p *deferredPeer) hurry(index uint64) {
	if index > p.needs {
		p.needs = index
		signal(p.wake)
	}
}

// end returns the last entry that req carries or checks.
func end(req *raft.AppendEntriesRequest) uint64 { return req.PrevLogEntry + uint64(len(req.Entries)) }

// signal wakes the receiver of a channel of capacity 1. It does nothing if the channel holds a token already.
func signal(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
