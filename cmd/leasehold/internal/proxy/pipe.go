package proxy

import (
	"io"
	"net"
	"sync"
)

// A connection waits with a small buffer, which holds a renewal, and borrows a large one while more arrives. io.Copy would splice,
// which takes two more file descriptors for each direction.
const smallBuffer = 2 << 10

type largeBuffer [64 << 10]byte

var largeBuffers = sync.Pool{New: func() any { return new(largeBuffer) }}

// pipe copies bytes in one direction and passes the end of the stream on. After an error it calls cut.
func pipe(to net.Conn, from io.Reader, cut func()) {
	small := make([]byte, smallBuffer)
	var err error
	for err == nil {
		var n int
		if n, err = move(to, from, small); n == len(small) && err == nil {
			err = moveBurst(to, from)
		}
	}
	if half, ok := to.(interface{ CloseWrite() error }); ok && err == io.EOF {
		_ = half.CloseWrite() // fails only when the connection is gone
		return
	}
	cut()
}

// moveBurst copies until a read does not fill a large buffer.
func moveBurst(to io.Writer, from io.Reader) error {
	large := largeBuffers.Get().(*largeBuffer)
	defer largeBuffers.Put(large)
	for {
		if n, err := move(to, from, large[:]); n < len(large) || err != nil {
			return err
		}
	}
}

// move reads once, and writes what it got.
func move(to io.Writer, from io.Reader, buffer []byte) (int, error) {
	n, err := from.Read(buffer)
	if n > 0 {
		if _, err := to.Write(buffer[:n]); err != nil {
			return n, err
		}
	}
	return n, err
}
