package proxy

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// The first condition of a backend is logged too, even if the backend never answers.
func TestWhyABackendDoesNotAnswerIsLogged(t *testing.T) {
	good := startNode(t, "a")
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	closed := devtest.Loopback(devtest.Ports(t))
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	draining := startNode(t, "b")
	draining.ready.Store(false)
	known := x509.NewCertPool()
	known.AddCert(good.Certificate())
	for name, c := range map[string]struct {
		address string
		tls     *tls.Config
		says    []string
	}{
		"refused":         {closed, &tls.Config{RootCAs: known}, []string{"backend is not responding", "nothing is listening"}},
		"silent":          {silent.Addr().String(), &tls.Config{RootCAs: known}, []string{"backend is not responding", silence}},
		"no TLS":          {plain.Listener.Addr().String(), &tls.Config{RootCAs: known}, []string{"backend is not responding", "does not use TLS"}},
		"other name":      {good.address(), &tls.Config{RootCAs: known, ServerName: "lb.example.org"}, []string{"backend is not trusted", "127.0.0.1", "not for lb.example.org"}},
		"other authority": {good.address(), &tls.Config{RootCAs: x509.NewCertPool()}, []string{"backend is not trusted", "not signed by a CA"}},
		"not ready":       {draining.address(), &tls.Config{RootCAs: known}, []string{"backend is not ready", "503", "no quorum"}},
	} {
		t.Run(name, func(t *testing.T) {
			told := make(lines, 8)
			startProxy(t, func(config *Config) {
				config.TLS = func() *tls.Config { return c.tls.Clone() }
				config.Logger = hclog.New(&hclog.LoggerOptions{Output: told})
				config.Timeout = 500 * time.Millisecond
			}, good, c.address)
			line := <-told
			for _, says := range append(c.says, c.address) {
				assert.Contains(t, line, says)
			}
		})
	}
}

func TestABackendThatStaysAwayIsToldAgainMoreAndMoreSeldom(t *testing.T) {
	var n news
	start := time.Now()
	var told []time.Duration
	for after := time.Duration(0); after < 5*time.Hour; after += time.Second {
		if n.due(dead, start.Add(after)) {
			told = append(told, after)
		}
	}
	assert.Equal(t, []time.Duration{0, time.Minute, 3 * time.Minute, 7 * time.Minute, 15 * time.Minute, 31 * time.Minute,
		63 * time.Minute, 123 * time.Minute, 183 * time.Minute, 243 * time.Minute}, told)
	assert.True(t, n.due(ready, start))
	assert.False(t, n.due(ready, start.Add(24*time.Hour)), "a ready one is no news")
	assert.True(t, n.due(dead, start))
}

func TestHealthAndMetricsTellWhichBackendsAreUp(t *testing.T) {
	a := startNode(t, "a")
	pool := x509.NewCertPool()
	pool.AddCert(a.Certificate())
	closed := devtest.Loopback(devtest.Ports(t))
	p, err := New(Config{Backends: []string{a.address(), closed, a.address()}, TLS: func() *tls.Config { return &tls.Config{RootCAs: pool} }, Interval: 5 * time.Millisecond})
	require.NoError(t, err)
	handler, err := p.Handler(prometheus.NewPedanticRegistry())
	require.NoError(t, err)
	get := func(method, path string) (int, string) {
		answer := httptest.NewRecorder()
		handler.ServeHTTP(answer, httptest.NewRequest(method, path, nil))
		return answer.Code, answer.Body.String()
	}
	code, text := get("GET", "/readyz")
	assert.Equal(t, http.StatusServiceUnavailable, code)
	assert.Contains(t, text, a.address())
	code, _ = get("GET", "/livez")
	assert.Equal(t, http.StatusOK, code)

	address := run(t, p)
	name, err := ask(t, a, address)
	require.NoError(t, err)
	assert.Equal(t, "a", name)
	code, _ = get("GET", "/readyz")
	assert.Equal(t, http.StatusOK, code)
	_, text = get("GET", "/metrics")
	assert.Contains(t, text, `leasehold_proxy_backend_up{backend="`+a.address()+`"} 1`)
	assert.Contains(t, text, `leasehold_proxy_backend_up{backend="`+closed+`"} 0`)
	assert.Contains(t, text, `leasehold_proxy_connections_total{backend="`+a.address()+`"} 1`)
	assert.Contains(t, text, `leasehold_proxy_backend_last_success_timestamp_seconds{backend="`+closed+`"} 0`)

	for _, attempt := range [][2]string{{"POST", "/readyz"}, {"GET", "/"}, {"GET", "/debug/pprof/"}, {"GET", "/apis/coordination.k8s.io/v1/leases"}, {"CONNECT", "/"}} {
		code, _ := get(attempt[0], attempt[1])
		assert.Contains(t, []int{http.StatusNotFound, http.StatusMethodNotAllowed}, code, "%s", attempt)
	}
}

func TestReadyzEscapesWhatABackendResponded(t *testing.T) {
	s := newBackends(Config{Backends: []string{"a:1"}}.withDefaults())
	s.report(s.all()[0], unready, "500: \x1b[2J\u009b\nb:1 is ready")
	assert.Equal(t, []string{`a:1 is not ready: 500: \x1b[2J\u009b\nb:1 is ready`}, s.away())
}
