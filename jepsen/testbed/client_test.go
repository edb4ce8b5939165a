package testbed

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// net/http repeats a GET if its connection breaks before the answer and had carried another request before.
func TestRequestIsSentOnce(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 2 {
			conn, _, err := w.(http.Hijacker).Hijack()
			if assert.NoError(t, err) {
				conn.Close()
			}
		}
	}))
	defer server.Close()
	c := newClient(nil, func(ctx context.Context) (net.Conn, error) {
		var dialer net.Dialer
		return dialer.DialContext(ctx, "tcp", server.Listener.Addr().String())
	})
	defer c.CloseIdleConnections()
	response, err := c.Get(server.URL)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	_, err = c.Get(server.URL)
	require.ErrorIs(t, err, errSecondAttempt)
	assert.EqualValues(t, 2, requests.Load())

	response, err = c.Get(server.URL)
	require.NoError(t, err, "the next request has a connection of its own")
	require.NoError(t, response.Body.Close())
}

func TestTaskThatComesTooLateIsRefused(t *testing.T) {
	l := startNodeThread()
	done := false
	require.NoError(t, l.do(func() error { done = true; return nil }))
	assert.True(t, done)
	l.close()
	require.ErrorIs(t, l.do(func() error { return nil }), errClosed)
}
