package memory

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheDefaultQuotaFollowsTheLimit(t *testing.T) {
	for limit, want := range map[Limit]int64{128 << 20: 8 << 20, 512 << 20: 64 << 20, 4 << 30: 960 << 20, 64 << 30: 2 << 30} {
		assert.Equal(t, want, limit.Quota(), limit)
	}
}

func TestGOMEMLIMITIsALimitAndStays(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "100MiB")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(100 << 20)) // the runtime reads the variable only at its start
	assert.EqualValues(t, 100<<20, Adopt(hclog.NewNullLogger()))
	assert.EqualValues(t, 100<<20, debug.SetMemoryLimit(-1))
}

func TestRunRelievesAgainAndAgainWhileMemoryIsTight(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var reliefs atomic.Int64
	ended := make(chan struct{})
	go func() { Limit(1).Run(ctx, func(int64) { reliefs.Add(1) }); close(ended) }()
	require.Eventually(t, func() bool { runtime.GC(); return reliefs.Load() >= 3 }, time.Minute, time.Millisecond)
	cancel()
	<-ended
}

func TestShedClosesTheLargestConnectionsOfTheUserWhoHoldsMost(t *testing.T) {
	var clients Clients
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		Attribute(r, r.Header.Get("User"))
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	server.Listener = clients.Listener(server.Listener, smallLimit, nil)
	clients.Observe(server.Config)
	server.Start()
	t.Cleanup(server.Close)
	watch := func(user string, padding int) net.Conn {
		conn, err := net.Dial("tcp", server.Listener.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		_, err = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: a\r\nUser: "+user+"\r\nPadding: "+strings.Repeat("a", padding)+"\r\n\r\n")
		require.NoError(t, err)
		_, err = conn.Read(make([]byte, 1))
		require.NoError(t, err)
		return conn
	}
	watch("holder", 200_000)
	large := watch("leaker", 100_000)
	for range 10 {
		watch("leaker", 0)
	}

	_, closed := clients.Shed(100_000, 100<<20)
	assert.Zero(t, closed, "no user holds much")
	user, closed := clients.Shed(100_000, 0)
	assert.Equal(t, "leaker", user)
	require.Equal(t, 1, closed)
	require.NoError(t, large.SetReadDeadline(time.Now().Add(time.Minute)))
	_, err := io.ReadAll(large)
	assert.ErrorIs(t, err, syscall.ECONNRESET)
}

func TestConnectionsThatWaitForTheirClientsAreShed(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer inner.Close()
	var clients Clients
	const allowed = 2
	listener := clients.Listener(inner, allowed*8*unsentBytes, func() { clients.Shed(1, 0) })
	failed, answer := make(chan error, allowed+1), make([]byte, 32<<20)
	for range allowed + 1 {
		client, err := net.Dial("tcp", inner.Addr().String())
		require.NoError(t, err)
		defer client.Close()
		conn, err := listener.Accept()
		require.NoError(t, err)
		defer conn.Close()
		require.NoError(t, conn.SetWriteDeadline(time.Now().Add(time.Minute)))
		go func() { _, err := conn.Write(answer); failed <- err }()
	}
	assert.ErrorIs(t, <-failed, net.ErrClosed)
	assert.EqualValues(t, allowed, clients.writing.Load())
}

func TestAHeapOfConnectionsMayDouble(t *testing.T) {
	assert.Equal(t, largeHeapPercent, garbagePercent(100<<20, 2<<20))
	assert.Equal(t, 100, garbagePercent(100<<20, 50<<20))
}
