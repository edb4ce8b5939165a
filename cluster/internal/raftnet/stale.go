package raftnet

import (
	"time"

	"github.com/leasehold/leasehold/cluster/internal/vary"
)

// staleWithin is how long a call on a stale connection may take to fail. It fails at once, except on a busy machine. A
// round of an election lasts at least twice as long.
const staleWithin = 250 * time.Millisecond

// sendFresh is repeatStale for a call that fails while this node is muted.
func (t *Transport) sendFresh(call func() error) error {
	return t.repeatStale(func() error {
		if err := t.mutedErr(); err != nil {
			return err
		}
		return call()
	})
}

// repeatStale repeats a call that fails because its connection is stale. Raft's transport keeps connections and cannot
// see that the peer has restarted since. On each of them one call then fails. Raft repeats an append only after the commit
// timeout. A vote request that fails costs a candidate the whole round, which turns an outage of
// one second into one of two. And a transfer of leadership that fails causes an outage where none is needed. These
// calls may be repeated: Raft answers the second as it answered the first.
func (t *Transport) repeatStale(call func() error) error {
	start := time.Now()
	for stale := 0; ; stale++ {
		err := call()
		if err == nil || stale == pooledConnections || time.Since(start) > vary.Constant(t.Vary, "staleWithin", staleWithin, time.Microsecond) {
			return err
		}
	}
}
