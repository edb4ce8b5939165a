package bulk

import (
	"context"
	"net"
	"net/http/httptest"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// recorder is a connection that keeps each write, or fails it.
type recorder struct {
	net.Conn
	writes chan string
	err    error
	closed bool
}

func (r *recorder) Write(p []byte) (int, error) { r.writes <- string(p); return len(p), r.err }
func (r *recorder) Close() error                { r.closed = true; return nil }

// expecting returns a connection on which an HTTP/2 handler is about to write a body of ten bytes.
func expecting(t *testing.T) (*conn, *recorder) {
	wire := &recorder{writes: make(chan string, 8)}
	c := &conn{Conn: wire}
	request := httptest.NewRequestWithContext(context.WithValue(t.Context(), connKey{}, c), "PUT", "/", nil)
	request.ProtoMajor = 2
	Expect(request, 10)
	return c, wire
}

func TestASmallResponseTakesOneWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, wire := expecting(t)
		for _, record := range []string{"header", "0123456789", "ping"} {
			n, err := c.Write([]byte(record))
			require.NoError(t, err)
			require.Len(t, record, n)
		}
		require.Len(t, wire.writes, 2)
		assert.Equal(t, []string{"header0123456789", "ping"}, []string{<-wire.writes, <-wire.writes})
	})
}

func TestAHeaderIsSentIfItsBodyDoesNotFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, wire := expecting(t)
		_, err := c.Write([]byte("header"))
		require.NoError(t, err)
		time.Sleep(2 * holdAtMost)
		require.Len(t, wire.writes, 1)
		assert.Equal(t, "header", <-wire.writes)
	})
}

func TestALostHeaderClosesTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, wire := expecting(t)
		wire.err = os.ErrDeadlineExceeded
		_, _ = c.Write([]byte("header"))
		_, err := c.Write([]byte("0123456789"))
		assert.ErrorIs(t, err, wire.err)
		assert.True(t, wire.closed)
	})
}
