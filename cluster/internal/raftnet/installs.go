package raftnet

import (
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// installs slows down a leader that sends one peer snapshot after snapshot although the peer takes no entries after
// them (hashicorp/raft issue 697; incoming.go prevents the known causes on the receiving side). Each snapshot costs the
// peer a write of the whole state, and both nodes a read. So wait delays each snapshot from the third in a row on,
// first by a second and then twice as long each time, up to a minute, and logs what an operator can do.
type installs struct {
	logger hclog.Logger
	closed <-chan struct{} // the transport's

	mu    sync.Mutex // guards all below; never held across a wait
	leads func(peer raft.ServerID, term uint64) bool
	inRow map[raft.ServerID]int // snapshots that the peer has installed since it last took an entry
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
	delete(i.inRow, id)
}

// installed notes that the peer has installed a whole snapshot. A snapshot that was cut off on its way does not count.
func (i *installs) installed(id raft.ServerID) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.inRow == nil {
		i.inRow = make(map[raft.ServerID]int)
	}
	i.inRow[id]++
}

// wait returns when the next snapshot may be sent to the peer.
func (i *installs) wait(id raft.ServerID, term uint64) error {
	i.mu.Lock()
	inRow, leads := i.inRow[id], i.leads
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
