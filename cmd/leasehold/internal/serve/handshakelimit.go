package serve

import (
	"cmp"
	"encoding/binary"
	"errors"
	"net"
	"sync/atomic"
	"time"
)

const (
	// handshakeQueueTimeout is how long a TLS handshake may be queued in the handshakeScheduler. Most clients give up after ten seconds, so
	// completing an older handshake would waste CPU time.
	handshakeQueueTimeout = 8 * time.Second
	// Throttling ends once the server has sent its certificate. The connection recognizes that write by its size, which is at least
	// minCertificateWrite. The only earlier write, a HelloRetryRequest, is smaller.
	minCertificateWrite = 256 // bytes
)

var errHandshakeQueueTimeout = errors.New("too many clients are connecting at the same time")

// handshakeListener limits how many TLS handshakes are computed concurrently. A handshake costs as much CPU time as several Lease renewals, and needs no
// credentials. Without a limit, thousands of reconnecting clients, or an attacker, could starve Raft of CPU time for longer than the election timeout.
type handshakeListener struct {
	net.Listener
	scheduler *handshakeScheduler
}

func (l *handshakeListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &handshakeConn{Conn: conn, scheduler: l.scheduler}, nil
}

// handshakeConn is a connection that waits for permission from the handshakeScheduler (a slot) before each CPU-intensive step of its TLS handshake.
// It acquires the slot when a Read completes a TLS record and releases it at the next Read or Write, so a slow client cannot occupy a slot.
type handshakeConn struct {
	net.Conn
	scheduler *handshakeScheduler
	slot      atomic.Pointer[handshakeSlot] // nil while this connection holds no slot
	// certificateSent ends the throttling of this connection. It needs no lock, because Read and Write do not run concurrently until it is set.
	certificateSent bool
	records         tlsRecordScanner // finds the TLS record boundaries in the client's data, until certificateSent is set
}

func (c *handshakeConn) Read(p []byte) (int, error) {
	if c.certificateSent {
		return c.Conn.Read(p)
	}
	c.releaseSlot()
	n, err := c.Conn.Read(p)
	if n == 0 || err != nil {
		return n, err
	}
	if !c.records.consume(p[:n]) {
		return n, nil
	}
	return n, c.acquireSlot()
}

func (c *handshakeConn) Write(p []byte) (int, error) {
	if c.certificateSent {
		return c.Conn.Write(p)
	}
	c.certificateSent = len(p) >= minCertificateWrite
	c.releaseSlot()
	return c.Conn.Write(p)
}

func (c *handshakeConn) Close() error {
	c.releaseSlot()
	return c.Conn.Close()
}

func (c *handshakeConn) acquireSlot() error {
	var closed <-chan struct{}
	if conn, ok := c.Conn.(interface{ Closed() <-chan struct{} }); ok {
		closed = conn.Closed()
	}
	source := handshakeSource{helloSize: c.records.firstRecordLength}
	if peer, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		source.address = peer.AddrPort().Addr().Unmap()
	}
	slot, err := c.scheduler.acquire(source, closed)
	c.slot.Store(slot)
	return err
}

func (c *handshakeConn) releaseSlot() {
	if slot := c.slot.Swap(nil); slot != nil {
		c.scheduler.release(slot)
	}
}

// tlsRecordScanner finds where the TLS records in a stream end (RFC 8446, section 5.1). A record, such as a large ClientHello, can arrive
// in several reads. crypto/tls does no work until the record is complete, so only the last of these reads has to be throttled.
type tlsRecordScanner struct {
	header            [5]byte // type, version and length
	headerRead        int     // bytes of header received so far
	bodyRemaining     int     // bytes of the record body not yet received; valid once header is complete
	firstRecordLength int     // body length of the first non-empty record, normally the ClientHello
}

// consume scans the next bytes of the stream, and reports whether they complete at least one record.
func (r *tlsRecordScanner) consume(data []byte) (recordComplete bool) {
	for len(data) > 0 {
		if r.headerRead < len(r.header) {
			n := copy(r.header[r.headerRead:], data)
			if data, r.headerRead = data[n:], r.headerRead+n; r.headerRead < len(r.header) {
				break
			}
			r.bodyRemaining = int(binary.BigEndian.Uint16(r.header[3:]))
			r.firstRecordLength = cmp.Or(r.firstRecordLength, r.bodyRemaining)
		}
		n := min(r.bodyRemaining, len(data))
		if data, r.bodyRemaining = data[n:], r.bodyRemaining-n; r.bodyRemaining == 0 {
			r.headerRead, recordComplete = 0, true
		}
	}
	return recordComplete
}
