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
	// handshakeQueueTimeout is how long a TLS handshake may wait for a slot. Most clients time out after ten seconds, and a handshake with
	// a client that has disconnected wastes CPU time.
	handshakeQueueTimeout = 8 * time.Second
	// minCertificateWrite identifies the write with the server's certificate, which is larger than this. A HelloRetryRequest is smaller.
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

// handshakeConn is a connection that holds a handshake slot from the Read that completes a TLS record until the next Read or Write. It
// therefore holds the slot while the server computes its part of the handshake, but never while the server waits for the client.
type handshakeConn struct {
	net.Conn
	scheduler       *handshakeScheduler
	slot            atomic.Pointer[handshakeSlot] // nil while this connection holds no slot
	certificateSent bool                          // needs no lock: until it is set, Read and Write are never called concurrently
	records         tlsRecordScanner              // scans the client's bytes until certificateSent is set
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
	from := handshakeSource{helloSize: c.records.firstLength}
	if peer, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		from.address = peer.AddrPort().Addr().Unmap()
	}
	slot, err := c.scheduler.acquire(from, closed)
	c.slot.Store(slot)
	return err
}

func (c *handshakeConn) releaseSlot() {
	if slot := c.slot.Swap(nil); slot != nil {
		c.scheduler.release(slot)
	}
}

// tlsRecordScanner finds the ends of the TLS records in a stream (RFC 8446, section 5.1). crypto/tls does no work until a record is
// complete, so a partial record needs no slot. A ClientHello with a post-quantum key share takes two reads.
type tlsRecordScanner struct {
	header        [5]byte // type, version and length
	headerRead    int     // bytes of header received so far
	bodyRemaining int     // bytes of the record body not yet received; valid once header is complete
	firstLength   int     // body length of the first non-empty record, normally the ClientHello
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
			r.firstLength = cmp.Or(r.firstLength, r.bodyRemaining)
		}
		n := min(r.bodyRemaining, len(data))
		if data, r.bodyRemaining = data[n:], r.bodyRemaining-n; r.bodyRemaining == 0 {
			r.headerRead, recordComplete = 0, true
		}
	}
	return recordComplete
}
