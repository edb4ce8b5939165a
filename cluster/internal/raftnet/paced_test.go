package raftnet

import (
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A write that takes longer than the call's deadline, but makes progress, is not cut off.
func TestDeadlinesGrowWithTheBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		conn := &pacedConn{Conn: near, closed: func() {}}
		defer conn.Close()
		const size = 20 * pacedChunk
		go func() {
			buffer := make([]byte, pacedChunk)
			for received := 0; received < size; {
				n, err := far.Read(buffer)
				if err != nil {
					return
				}
				received += n
				time.Sleep(20 * time.Millisecond)
			}
			time.Sleep(300 * time.Millisecond) // as if it wrote to disk
			_, _ = far.Write([]byte("k"))
		}()
		require.NoError(t, conn.SetDeadline(time.Now().Add(200*time.Millisecond)))
		n, err := conn.Write(make([]byte, size))
		require.NoError(t, err)
		require.Equal(t, size, n)
		_, err = io.ReadFull(conn, make([]byte, 1))
		require.NoError(t, err)

		// The next call has its own deadline.
		require.NoError(t, conn.SetDeadline(time.Now().Add(10*time.Millisecond)))
		_, err = conn.Read(make([]byte, 1))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	})
}
