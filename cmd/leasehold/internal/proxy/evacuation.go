package proxy

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/reconnect"
)

const (
	sweepEvery = 100 * time.Millisecond
	// maxBatch is the most connections that one sweep cuts, unless more are needed to finish within longestEvacuation.
	maxBatch = reconnect.AtOnce / 2
	// longestEvacuation leaves a kubelet, which renews a Lease of 40 s every 10 s, time for one more attempt.
	longestEvacuation = 15 * time.Second
	// headStart is the first part of that time, in which hosts are cut only while few handshakes queue. The nodes complete hardly any
	// during an election, and electors reconnect only with their next renewal.
	headStart = 3 * time.Second
	// shortestOutage is how long no node must be ready for an outage. Anything shorter counts as an election.
	shortestOutage = 3 * time.Second
	// longestPause is how long an evacuation waits in all while no node is ready. A longer outage expires a kubelet's Lease anyway.
	longestPause = 30 * time.Second
	// queueAfterOutage is how many handshakes may queue once the nodes are back and headStart is over. All remaining hosts are late by
	// then, and busy nodes complete more handshakes from a long queue.
	queueAfterOutage = 2 * reconnect.AtOnce
	// reconnectTime is how long a host takes to reconnect during an evacuation.
	reconnectTime = 750 * time.Millisecond
	// orderlyClose is the most time between a node's last bytes, such as close_notify, and the end of a connection that it closes on purpose.
	orderlyClose = 250 * time.Millisecond
)

// evacuation is a backend's state for cutting connections. Clients that send frequently are cut at once. The others follow as fast as the
// remaining nodes complete handshakes, so that no holder has to queue behind a fleet. A node that recovers keeps the rest.
//
// They wait while no node is ready. If they were cut, they would dial in vain, and all arrive at once when the outage ends.
//
// The backend's lock guards all fields.
type evacuation struct {
	drain    *time.Timer   // set while the node should lose its clients
	draining bool          // drain has fired
	began    time.Time     // of the first sweep or of an outage; zero unless another sweep is due
	paused   time.Duration // since began
	least    int           // connections that each sweep cuts
}

// drainAfter makes a node lose its clients after a time. The caller holds b.mu.
func (s *backends) drainAfter(b *backend, grace time.Duration) {
	var timer *time.Timer
	timer = time.AfterFunc(grace, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if b.drain == timer {
			b.draining = true
			s.startSweeps(b)
		}
	})
	b.drain = timer
}

// cancelDrain undoes drainAfter. The caller holds b.mu.
func (b *backend) cancelDrain() {
	b.drain.Stop()
	b.drain, b.draining = nil, false
}

// awaitTurn is called when a node has closed a connection, and returns when the client may learn that. A killed node closes all of its
// connections at once. ctx ends when the connection is cut.
func (s *backends) awaitTurn(ctx context.Context, b *backend, c *client) {
	b.mu.Lock()
	closedAt, open := b.open[c]
	if !open || len(b.open) <= reconnect.AtOnce || s.rank(b, c) == 0 || c.answeredWithin(orderlyClose) {
		b.mu.Unlock()
		return
	}
	b.open[c] = cmp.Or(closedAt, time.Now())
	s.startSweeps(b)
	b.mu.Unlock()
	<-ctx.Done()
}

// rank orders clients by how often they send. A client that renews more often has less time to reconnect. Rank 0 includes client-go's default
// elector, also with slow renewals. The caller holds b.mu.
func (s *backends) rank(b *backend, c *client) int {
	healthy := b.success
	if closedAt := b.open[c]; !closedAt.IsZero() && healthy.After(closedAt) { // the node has restarted; waiting for it does not make a client less urgent
		healthy = closedAt
	}
	return int(max(time.Duration(c.pause.Load()), c.silence(healthy)) / (s.config.timing().Patience * 5 / 3))
}

// lead estimates the time until a client's next request before which it can still reconnect. Clients that reconnect in time lose no
// renewal and open one connection. Otherwise Go's transport dials twice, for the watch and for the renewal.
func (c *client) lead(now time.Time) time.Duration {
	pause := time.Duration(c.pause.Load())
	lead := pause - c.silence(now)
	if lead < reconnectTime {
		lead += pause
	}
	return lead
}

// startSweeps calls sweep, unless a call is due. The caller holds b.mu.
func (s *backends) startSweeps(b *backend) {
	if !b.began.IsZero() {
		return
	}
	if b.began = time.Now(); len(b.open) <= reconnect.AtOnce {
		s.sweep(b, reconnect.AtOnce)
		return
	}
	s.sweep(b, 0) // the clients of rank 0 go first
}

// sweep cuts the connections of rank 0, and so many others. It repeats while it finds any. Within a rank it follows lead. The caller
// holds b.mu.
//
// It also cuts a connection with an unanswered request. That may be an elector's, from a pool of HTTP/1.1 connections or after a timeout
// that has raised its rank. The regular renewals of a fleet wait: they come faster than a small node completes their handshakes.
func (s *backends) sweep(b *backend, batch int) {
	type candidate struct {
		client *client
		rank   int
		lead   time.Duration
	}
	var due []candidate
	now := time.Now()
	for c, closedAt := range b.open {
		if closedAt.IsZero() && !b.draining {
			continue
		}
		if rank := s.rank(b, c); rank > 0 && (!c.unanswered(b.success) || c.regular.Load()) {
			due = append(due, candidate{c, rank, c.lead(now)})
		} else {
			b.cut(c)
		}
	}
	slices.SortFunc(due, func(x, y candidate) int {
		return cmp.Or(cmp.Compare(x.rank, y.rank), cmp.Compare(x.lead, y.lead))
	})
	for _, next := range due[:min(batch, len(due))] {
		if c := next.client; b.recovering() && c.spoke.Load() > c.answered.Load() {
			s.duplicates.expect(c.source)
		}
		b.cut(next.client)
	}
	if len(due) <= batch {
		b.began, b.paused, b.least = time.Time{}, 0, 0
		return
	}
	if now.Sub(b.began) >= headStart+b.paused {
		b.least = max(b.least, len(due)/int((longestEvacuation-headStart)/sweepEvery)+1)
	}
	time.AfterFunc(sweepEvery, func() {
		noneReady := len(s.away()) == len(s.all())
		b.mu.Lock()
		defer b.mu.Unlock()
		outage := b.paused >= shortestOutage
		if noneReady && b.paused < longestPause {
			if b.paused += time.Since(now); !outage && b.paused >= shortestOutage {
				b.began, b.least = time.Now().Add(-b.paused), 0 // the electors of nodes that failed later need a head start too
			}
			s.sweep(b, 0)
			return
		}
		queue := reconnect.AtOnce
		if b.recovering() {
			queue = queueAfterOutage
		}
		s.sweep(b, max(b.least, min(maxBatch, queue-s.handshaking())))
	})
}

// recovering reports whether the node is back after an outage, and the electors' head start is over. The caller holds b.mu.
func (b *backend) recovering() bool {
	return b.paused >= shortestOutage && b.condition == ready && time.Since(b.readySince) >= headStart
}

// cut ends a connection. The caller holds b.mu.
func (b *backend) cut(c *client) {
	c.cut()
	delete(b.open, c)
}
