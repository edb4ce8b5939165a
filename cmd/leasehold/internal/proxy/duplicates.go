package proxy

import (
	"context"
	"sync"
	"time"
)

const (
	// togetherWithin is the most time between two dials that one lost connection causes.
	togetherWithin = 50 * time.Millisecond
	// duplicateWait is how often a duplicate checks the first connection. It delays a connection that was mistaken for one.
	duplicateWait = 500 * time.Millisecond
	// longestDuplicateWait limits that delay to the retry period of a default elector.
	longestDuplicateWait = 2 * time.Second
)

// duplicates finds connections that their clients will not use. If an HTTP/2 connection is lost under a watch and a renewal, Go dials
// once for each, sends both over the connection that is ready first, and closes the other after its handshake (net/http,
// Transport.tryPutIdleConn). After an outage, those are almost half of a fleet's handshakes.
//
// A needed connection can be mistaken for a duplicate, if clients share an address or use HTTP/1.1. Its client has to dial again. Each call of
// expect drops at most one connection.
type duplicates struct {
	mu       sync.Mutex // guards what follows
	bySource map[string]*redial
}

// redial is what duplicates expects from one address.
type redial struct {
	pairs int
	first *dialed // of the next pair, or nil
	timer *time.Timer
}

// dialed is the first connection of a pair.
type dialed struct {
	*client
	closed <-chan struct{}
}

// expect announces a pair of connections from source within reconnectTime.
func (d *duplicates) expect(source string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := d.bySource[source]; r != nil {
		r.pairs++
		r.timer.Reset(reconnectTime)
		return
	}
	if d.bySource == nil {
		d.bySource = map[string]*redial{}
	}
	d.bySource[source] = &redial{pairs: 1, timer: time.AfterFunc(reconnectTime, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.bySource, source)
	})}
}

// pair returns the connection that c probably duplicates, or nil. It must be called in the order of arrival. ctx ends when c is cut.
func (d *duplicates) pair(ctx context.Context, c *client) *dialed {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.bySource[c.source]
	if r == nil || r.pairs == 0 {
		return nil
	}
	first := r.first
	if first == nil || c.accepted.Sub(first.accepted) > togetherWithin {
		r.first = &dialed{c, ctx.Done()}
		return nil
	}
	r.pairs, r.first = r.pairs-1, nil
	return first
}

// succeeds waits for the connection's handshake, and reports whether it is complete.
func (first *dialed) succeeds(ctx context.Context) bool {
	for range longestDuplicateWait / duplicateWait {
		select {
		case <-time.After(duplicateWait):
		case <-first.closed:
			return false
		case <-ctx.Done():
			return false
		}
		if first.established.Load() {
			return true
		}
	}
	return false
}
