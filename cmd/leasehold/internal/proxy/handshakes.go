package proxy

import (
	"sync"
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
	// alertWithin is how soon a node rejects a client's certificate.
	alertWithin = 2 * time.Second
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
	for _, b := range s.all() {
		n += int(b.inProgress.Load())
	}
	return n
}

// stage is how far a TLS handshake has come.
type stage int

const (
	unspoken stage = iota // the client has sent nothing, as in a TCP health check
	hello                 // it waits for the node's first flight
	answered              // it has that flight
	accepted              // it has sent more than alerts since, so it accepts the node's certificate
	alerted               // the node has responded to that with no more than alerts
	finished
)

// handshake infers from the sizes and the order of a connection's bytes whether its TLS handshake succeeds.
type handshake struct {
	backends *backends
	backend  *backend
	client   *client

	mu    sync.Mutex // guards what follows
	stage stage
	bytes int       // in this stage, of the side whose turn it is
	since time.Time // the stage accepted
}

// fromClient notes that the client has sent bytes, or that it will send no more if size is 0.
func (h *handshake) fromClient(size int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.stage == unspoken && size > 0:
		h.stage = hello
		h.backend.inProgress.Add(1)
	case h.stage == answered:
		if h.bytes += size; h.bytes > changeCipherSpec+alertBytes {
			h.stage, h.bytes, h.since = accepted, 0, time.Now()
			h.client.established.Store(true)
			h.backend.inProgress.Add(-1)
		}
	case h.stage == accepted && size == 0: // as Go does with a spare connection
		h.finish(true)
	}
}

// fromNode notes that the node has sent bytes. After a successful handshake they are a session ticket, Finished, HTTP/2's settings, a
// response, or much later the close_notify of an unused connection.
func (h *handshake) fromNode(size int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch h.stage {
	case hello:
		h.stage = answered
	case accepted, alerted:
		h.stage = alerted
		if h.bytes += size; h.bytes > alertBytes || time.Since(h.since) > alertWithin {
			h.finish(true)
		}
	}
}

// end must be called when the connection has ended.
func (h *handshake) end() {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch h.stage {
	case hello, answered:
		h.finish(false)
		h.backend.inProgress.Add(-1)
	case alerted:
		h.finish(false)
	}
}

func (h *handshake) finish(succeeded bool) {
	h.stage = finished
	h.backends.handshakeEnded(h.backend, succeeded)
}

func (s *backends) handshakeEnded(b *backend, succeeded bool) {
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
		s.config.Logger.Warn("client TLS handshakes with this backend are failing, so other backends are preferred. The backend may be overloaded, or clients may be rejecting its certificate. Check the backend with `leasehold status`",
			"backend", b.forward)
	}
}
