package raftnet

import (
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// pacedChunk is how much is written under one deadline.
	pacedChunk = 256 << 10
	// pacedRate is the lowest supported rate to a peer, in bytes a second, disk included: about 2 Mbit/s.
	pacedRate = 256 << 10
)

// pacedConn is a connection of raft's network transport whose deadlines grow with the bytes. The transport gives each
// call the same time whatever its size (except for snapshots). A call that is too large for that time would fail and be
// repeated for ever. So pacedConn extends the deadline by the time that the bytes written so far may need. Socket buffers hide how many
// of them have arrived, and a full buffer accepts more only after a large part has drained.
type pacedConn struct {
	net.Conn

	deadline time.Time // zero is none; the transport uses a connection for one call at a time

	closed func() // called once by Close
	once   sync.Once
}

func (c *pacedConn) Close() error {
	c.once.Do(c.closed)
	return c.Conn.Close()
}

// SetDeadline is called at the start of each call.
func (c *pacedConn) SetDeadline(t time.Time) error {
	c.deadline = t
	return c.Conn.SetDeadline(t)
}

func (c *pacedConn) Write(p []byte) (written int, err error) {
	for chunk := range slices.Chunk(p, pacedChunk) {
		if !c.deadline.IsZero() {
			if err := c.SetDeadline(c.deadline.Add(time.Duration(len(chunk)) * time.Second / pacedRate)); err != nil {
				return written, err
			}
		}
		n, err := c.Conn.Write(chunk)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}
