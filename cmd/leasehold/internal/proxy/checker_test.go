package proxy

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func (n *node) trusted() *tls.Config { return n.Client().Transport.(*http.Transport).TLSClientConfig }

func connectTo(t *testing.T, trust *node, address string) net.Conn {
	conn, err := tls.Dial("tcp", address, trust.trusted())
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	return conn
}

func TestAnIdleProxyIsSilentAndHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lookups atomic.Int32 // each check fails with one
		p, err := New(Config{Backends: []string{"a:1"}, TLS: func() *tls.Config { return nil }, idleAfter: idleAfter,
			lookup: func(context.Context, string) ([]net.IPAddr, error) {
				lookups.Add(1)
				return nil, &net.DNSError{Err: "no such host"}
			}})
		require.NoError(t, err)
		go p.checker.run(t.Context())
		checks := func() bool {
			time.Sleep(2 * idleAfter)
			lookups.Store(0)
			time.Sleep(time.Minute)
			_, stuck := p.backends.progress()
			assert.NoError(t, stuck)
			return lookups.Load() > 0
		}
		assert.False(t, checks())
		done := p.checker.use()
		assert.True(t, checks())
		done()
		assert.False(t, checks())
	})
}

func TestAnIdleProxyChecksTheNodesBeforeItForwards(t *testing.T) {
	a, b := startNode(t, "a"), startNode(t, "b")
	p, err := New(Config{Backends: []string{a.address(), b.address()}, TLS: a.trusted, Timeout: patience, Patience: patience,
		Interval: time.Hour, idleAfter: 20 * time.Millisecond})
	require.NoError(t, err)
	handler, err := p.Handler(prometheus.NewRegistry())
	require.NoError(t, err)
	get := func(path string) string {
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, nil))
		return response.Body.String()
	}
	address := run(t, p)
	for _, want := range []string{"a", "b", "a"} {
		require.Eventually(t, p.backends.idle.Load, patience, time.Millisecond)
		a.ready.Store(want == "a")
		b.ready.Store(want == "b")
		name, err := ask(t, a, address)
		require.NoError(t, err)
		assert.Equal(t, want, name)
	}
	require.Eventually(t, func() bool { return p.backends.idle.Load() && a.open.Load()+b.open.Load() == 0 }, patience, time.Millisecond)
	assert.Equal(t, "ok\n", get("/livez"))
	assert.NotContains(t, get("/metrics"), "leasehold_proxy_backend_")
	assert.Equal(t, "ok\n", get("/readyz"))
}
