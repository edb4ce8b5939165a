package memory

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// observedServer streams on /watch until the client has gone. It counts the connections that are still in memory.
type observedServer struct {
	*httptest.Server
	clients  Clients
	inMemory atomic.Int64
}

func startObserved(t *testing.T, http2 bool, idleTimeout time.Duration) *observedServer {
	s := &observedServer{Server: httptest.NewUnstartedServer(nil)}
	s.EnableHTTP2, s.Listener = http2, s.clients.Listener(s.Listener, smallLimit, nil)
	s.Config.IdleTimeout = idleTimeout
	s.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/watch" {
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}
	})
	s.Config.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		s.inMemory.Add(1)
		marker := new(*byte) // only the connection's context refers to it
		runtime.AddCleanup(marker, func(n *atomic.Int64) { n.Add(-1) }, &s.inMemory)
		return context.WithValue(ctx, conn, marker)
	}
	s.clients.Observe(s.Config)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

// get returns the connection of a new client after the response's header.
func (s *observedServer) get(t *testing.T, path string) (conn net.Conn, body io.ReadCloser) {
	transport := s.Client().Transport.(*http.Transport).Clone()
	transport.DialTLSContext = func(_ context.Context, network, address string) (_ net.Conn, err error) {
		conn, err = tls.Dial(network, address, transport.TLSClientConfig)
		return conn, err
	}
	response, err := (&http.Client{Transport: transport}).Get(s.URL + path)
	require.NoError(t, err)
	require.Equal(t, s.EnableHTTP2, response.ProtoMajor == 2)
	t.Cleanup(func() { conn.Close() })
	return conn, response.Body
}

func (s *observedServer) open() (n int) {
	for range s.clients.open.Range {
		n++
	}
	return n
}

func TestAConnectionThatClosesDuringAWatchLeavesNoMemory(t *testing.T) {
	s := startObserved(t, true, time.Hour)
	for range 100 {
		conn, _ := s.get(t, "/watch")
		require.NoError(t, conn.Close())
	}
	assert.Eventually(t, func() bool {
		runtime.GC()
		return s.inMemory.Load() < 25 // the runtime drops stopped timers lazily
	}, 30*time.Second, 10*time.Millisecond)
}

func TestOnlyIdleConnectionsAreClosed(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		s := startObserved(t, http2, time.Second)
		_, watch := s.get(t, "/watch")
		var ended atomic.Bool
		go func() {
			_, _ = io.Copy(io.Discard, watch)
			ended.Store(true)
		}()
		for range 2 { // so the watch outlasts two timeouts
			_, body := s.get(t, "/")
			require.NoError(t, body.Close())
			require.Eventually(t, func() bool { return s.open() <= 1 }, 30*time.Second, 10*time.Millisecond)
		}
		assert.False(t, ended.Load())
	}
}
