package proxy

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/process"
)

// startHealth serves the health port of a balancer that does not run, and returns its URL.
func startHealth(t *testing.T) *url.URL {
	t.Helper()
	balancer, err := New(Config{Backends: []string{"127.0.0.1:1"}, TLS: func() *tls.Config { return nil }})
	require.NoError(t, err)
	var log bytes.Buffer
	stop, err := serveHealth("127.0.0.1:0", balancer, process.NewLogger(&log, "info", "json"))
	require.NoError(t, err)
	t.Cleanup(stop)
	var line struct{ URL string }
	require.NoError(t, json.Unmarshal(log.Bytes(), &line))
	at, err := url.Parse(line.URL)
	require.NoError(t, err)
	return at
}

func TestTheBalancersMetricsTellTheProcessToo(t *testing.T) {
	response, err := http.Get(startHealth(t).String())
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	for _, name := range []string{"leasehold_proxy_backend_up", "leasehold_build_info", "process_open_fds", "go_goroutines"} {
		assert.Contains(t, string(text), "\n"+name)
	}
}

// A client can open connections and send nothing.
func TestSilentConnectionsLeaveTheBalancersHealthPort(t *testing.T) {
	t.Parallel()
	at := startHealth(t)
	for range maxObservers {
		conn, err := net.Dial("tcp", at.Host)
		require.NoError(t, err)
		defer conn.Close()
		_, err = io.WriteString(conn, "GET /livez HTTP/1.1\r\n")
		require.NoError(t, err)
	}
	response, err := http.Get("http://" + at.Host + "/livez") // answered once the silent connections are closed
	require.NoError(t, err)
	response.Body.Close()
	assert.Equal(t, http.StatusOK, response.StatusCode)
}
