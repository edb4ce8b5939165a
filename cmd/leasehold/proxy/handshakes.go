package proxy

import (
	"context"
	"net"
	"sync/atomic"
	"time"
)

const (
	// failedHandshakes is how many handshakes in a row must fail before a node comes last.
	failedHandshakes = 3
	// Such a node still competes for one new connection in trialEvery, or its repair would go unnoticed. By time instead of by count, a
	// client with a long backoff could get every trial.
	trialEvery = 8
	// usualHandshakes is how many handshakes a node can have in progress without a queue.
	usualHandshakes = 16
	// alertBytes is the size in TLS 1.3 of two encrypted alerts, for an error and close_notify.
	alertBytes = 48
	// changeCipherSpec is the size of the record with which a client begins its second flight.
	changeCipherSpec = 6
)

// handshakes is what a backend knows of its clients' TLS handshakes. A health check does not show them: the etcd port has another certificate
// than the API port, and a client may trust other CAs than the proxy.
type handshakes struct {
	inProgress atomic.Int64

	// Guarded by the backend's lock.
	failedInARow int
	failed       int
	toldFailing  time.Time
}

func (h *handshakes) failing() bool { return h.failedInARow >= failedHandshakes }

// handshaking returns how many handshakes are in progress.
func (s *backends) handshaking() (n int) {
	for _, b := range s.all {
		n += int(b.inProgress.Load())
	}
	return n
}

// nodeSide reads what a node sends to one client, and infers from sizes and order whether the TLS handshake succeeds.
//
// It does once the node has sent more than alerts after the client's second flight: a session ticket, Finished, HTTP/2's settings or a
// response. It also does if that flight is more than alerts and the client then closes first, as Go does with a spare connection.
type nodeSide struct {
	net.Conn
	ctx      context.Context // ends when the connection is cut
	backends *backends
	backend  *backend
	client   *client

	hello int64 // bytes from the client when the node first sent something
	later int   // bytes from the node since the client has sent more
}

func (s *backends) newNodeSide(ctx context.Context, b *backend, c *client, node net.Conn) *nodeSide {
	b.inProgress.Add(1)
	return &nodeSide{Conn: node, ctx: ctx, backends: s, backend: b, client: c}
}

func (n *nodeSide) Read(buffer []byte) (int, error) {
	size, err := n.Conn.Read(buffer)
	if size > 0 {
		n.client.answered.Store(int64(time.Since(n.client.accepted)))
	}
	if !n.client.established.Load() {
		n.observe(size)
	}
	if err != nil && n.ctx.Err() == nil {
		n.backends.awaitTurn(n.ctx, n.backend, n.client)
	}
	return size, err
}

func (n *nodeSide) observe(size int) {
	sent := n.client.sent.Load()
	if n.hello == 0 && size > 0 {
		n.hello = sent
	}
	if n.hello == 0 || sent == n.hello {
		return
	}
	spare := n.later == 0 && n.client.done.Load() && sent-n.hello > changeCipherSpec+alertBytes
	if n.later += size; n.later > alertBytes || spare {
		n.client.established.Store(true)
		n.backends.handshakeEnded(n.backend, true)
	}
}

// end must be called after the last Read. A client that has sent nothing, such as a TCP health check, does not count.
func (n *nodeSide) end() {
	switch {
	case n.client.established.Load():
	case n.client.sent.Load() > 0:
		n.backends.handshakeEnded(n.backend, false)
	default:
		n.backend.inProgress.Add(-1)
	}
}

func (s *backends) handshakeEnded(b *backend, succeeded bool) {
	b.inProgress.Add(-1)
	b.mu.Lock()
	if succeeded {
		b.failedInARow = 0
	} else {
		b.failedInARow++
		b.failed++
	}
	tell := b.failing() && b.condition == ready && time.Since(b.toldFailing) >= firstReminder
	if tell {
		b.toldFailing = time.Now()
	}
	b.mu.Unlock()
	if tell {
		s.config.Logger.Warn("clients' TLS handshakes with this backend fail, so other backends are preferred; it may be overloaded, or have a certificate that they reject: run leasehold status",
			"backend", b.forward)
	}
}
