package raftnet

import (
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// installs slows down a leader that sends one peer the same snapshot again and again, because the peer takes no entries
// after it (hashicorp/raft issue 697; incoming.go prevents the known causes). Each time costs both nodes a read of the whole
// state. So wait delays the third and each later time, first by a second and then twice as long, up to a minute.
//
// A later snapshot never waits: the leader would compact its log meanwhile, and the peer would need the next one.
type installs struct {
	logger hclog.Logger
	closed <-chan struct{} // the transport's

	mu    sync.Mutex // guards all below; never held across a wait
	leads func(peer raft.ServerID, term uint64) bool
	last  map[raft.ServerID]install // since the peer last took an entry
}

// install says how many times in a row a peer has acknowledged the snapshot up to index.
type install struct {
	index uint64
	times int
}

// timesOf returns times if the snapshot ends at index, and otherwise 0.
func (i install) timesOf(index uint64) int {
	if i.index != index {
		return 0
	}
	return i.times
}

const (
	freeInstalls   = 2
	firstInstall   = time.Second
	slowestInstall = time.Minute
)

func (i *installs) attach(leads func(peer raft.ServerID, term uint64) bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.leads = leads
}

// progressed notes that the peer's log agrees with ours somewhere, so that its snapshots have served their purpose.
func (i *installs) progressed(id raft.ServerID) {
	i.mu.Lock()
	defer i.mu.Unlock()
	delete(i.last, id)
}

// installed notes that the peer has installed a whole snapshot. A snapshot that was cut off on its way does not count.
func (i *installs) installed(id raft.ServerID, index uint64) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.last == nil {
		i.last = make(map[raft.ServerID]install)
	}
	i.last[id] = install{index, i.last[id].timesOf(index) + 1}
}

// wait returns when the snapshot up to index may be sent to the peer.
func (i *installs) wait(id raft.ServerID, term, index uint64) error {
	i.mu.Lock()
	inRow, leads := i.last[id].timesOf(index), i.leads
	i.mu.Unlock()
	if inRow < freeInstalls {
		return nil
	}
	pause := min(firstInstall<<min(inRow-freeInstalls, 16), slowestInstall)
	i.logger.Error("peer takes snapshots but no entries after them; if this goes on, remove the member, wipe its data directory and let it join anew",
		"peer", id, "snapshots", inRow, "next", pause)
	// Checking every second whether this node still leads bounds how long raft waits for this goroutine when it stops.
	for pause > 0 {
		if leads != nil && !leads(id, term) {
			return errReleased
		}
		step := min(pause, time.Second)
		pause -= step
		select {
		case <-time.After(step):
		case <-i.closed:
			return raft.ErrTransportShutdown
		}
	}
	return nil
}
