package proxy

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/reconnect"
	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/httpapi"
)

const patience = 30 * time.Second

// node is an HTTPS server that answers with its name, and answers /readyz by the field ready.
type node struct {
	*httptest.Server
	ready atomic.Bool
	open  atomic.Int32 // connections

	avoided, rejects atomic.Bool
}

func startNode(t *testing.T, name string) *node {
	t.Helper()
	n := &node{}
	n.ready.Store(true)
	n.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" {
			if n.avoided.Load() {
				w.Header().Set(httpapi.AvoidHeader, "why")
			}
			if !n.ready.Load() {
				http.Error(w, "no quorum", http.StatusServiceUnavailable)
			}
			return
		}
		if n.rejects.Load() {
			w.Header().Set("Connection", "close")
			w.WriteHeader(http.StatusUnauthorized)
		}
		_, _ = io.WriteString(w, name)
	}))
	n.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		n.open.Add(map[http.ConnState]int32{http.StateNew: 1, http.StateClosed: -1}[state])
	}
	n.StartTLS()
	t.Cleanup(n.Close)
	return n
}

func (n *node) address() string { return n.Listener.Addr().String() }

// startProxy runs a balancer over addresses and returns its address.
func startProxy(t *testing.T, change func(*Config), trust *node, addresses ...string) string {
	t.Helper()
	pool := x509.NewCertPool()
	pool.AddCert(trust.Certificate())
	config := Config{
		Backends: addresses, TLS: func() *tls.Config { return &tls.Config{RootCAs: pool} },
		Interval: 5 * time.Millisecond, Timeout: patience, Patience: patience, Drain: time.Millisecond,
	}
	if change != nil {
		change(&config)
	}
	p, err := New(config)
	require.NoError(t, err)
	return run(t, p)
}

// run runs a balancer until the end of the test and returns its address.
func run(t *testing.T, p *Proxy) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- p.Run(ctx, listener) }()
	t.Cleanup(func() {
		stop()
		assert.NoError(t, <-done)
	})
	return listener.Addr().String()
}

// ask sends one request over a new connection and returns the name of the node that answered.
func ask(t *testing.T, trust *node, address string) (string, error) {
	t.Helper()
	transport := trust.Client().Transport.(*http.Transport).Clone()
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport, Timeout: patience}
	response, err := client.Get("https://" + address + "/")
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

func TestNewConnectionsGoOverAllReadyNodes(t *testing.T) {
	a, b := startNode(t, "a"), startNode(t, "b")
	address := startProxy(t, nil, a, a.address(), b.address())
	seen := map[string]bool{}
	require.Eventually(t, func() bool {
		name, err := ask(t, a, address)
		require.NoError(t, err)
		seen[name] = true
		return len(seen) == 2
	}, patience, time.Millisecond)
}

func TestNodeThatIsNotReadyGetsNoConnections(t *testing.T) {
	a, b := startNode(t, "a"), startNode(t, "b")
	b.ready.Store(false)
	address := startProxy(t, nil, a, b.address(), a.address())
	for range 10 {
		name, err := ask(t, a, address)
		require.NoError(t, err)
		require.Equal(t, "a", name)
	}
}

func TestConnectErrorFailsOverToAnotherNode(t *testing.T) {
	a, b := startNode(t, "a"), startNode(t, "b")
	// The next health check comes after the test, so only a failed connection can reveal a dead node.
	address := startProxy(t, func(c *Config) { c.Interval = time.Hour }, a, b.address(), a.address())
	require.Eventually(t, func() bool {
		name, err := ask(t, a, address)
		require.NoError(t, err)
		return name == "b"
	}, patience, time.Millisecond)
	b.Close()
	for range 4 {
		name, err := ask(t, a, address)
		require.NoError(t, err)
		require.Equal(t, "a", name)
	}
}

func TestOneDialThatTimesOutCutsNoOtherClient(t *testing.T) {
	p, err := New(Config{Backends: []string{startNode(t, "a").address()}, Timeout: time.Nanosecond, Patience: 50 * time.Millisecond})
	require.NoError(t, err)
	b := p.backends.all()[0]
	p.backends.report(b, ready, "")
	_, node := p.connect(t.Context(), new(client))
	require.Nil(t, node)
	assert.Positive(t, p.backends.grace(b.condition))
}

func TestAClientsExpiredWaitDoesNotCountAgainstANode(t *testing.T) {
	p, err := New(Config{Backends: []string{startNode(t, "a").address()}, Timeout: patience})
	require.NoError(t, err)
	b := p.backends.all()[0]
	p.backends.report(b, ready, "")
	for i := range 50 {
		p.config.Patience = time.Duration(1+4*i) * time.Microsecond // it ends before or during the dial
		_, node := p.connect(t.Context(), new(client))
		require.True(t, b.is(ready), b.why)
		require.NotNil(t, node)
		node.Close()
	}
}

func TestAConnectionWaitsLongerDuringAnElection(t *testing.T) {
	for found, rounds := range map[condition]int{dead: 1, unready: 1, electing: 3} {
		synctest.Test(t, func(t *testing.T) {
			p := newProxy(Config{Backends: []string{"a:1"}}.withDefaults())
			p.backends.report(p.backends.all()[0], found, "")
			go p.carry(t.Context(), new(client))
			for range rounds {
				assert.Zero(t, p.failed.Load(), "condition %d", found)
				time.Sleep(p.config.Patience)
				synctest.Wait()
			}
			assert.EqualValues(t, 1, p.failed.Load(), "condition %d", found)
		})
	}
}

func TestOnlyACrowdOfWaitingConnectionsContinuesGradually(t *testing.T) {
	for crowd, atOnce := range map[int64]int64{reconnect.AtOnce: reconnect.AtOnce, 2000: 0} {
		synctest.Test(t, func(t *testing.T) {
			p, changed := new(Proxy), make(chan struct{})
			patient, expire := context.WithCancel(t.Context())
			var continued atomic.Int64
			for range crowd {
				go func() {
					if p.await(t.Context(), patient, changed, nil) {
						continued.Add(1)
					}
				}()
			}
			synctest.Wait()
			close(changed)
			synctest.Wait()
			assert.InDelta(t, atOnce, continued.Load(), 1)
			expire()
			synctest.Wait()
			assert.InDelta(t, atOnce, continued.Load(), 1, "the end of their wait does not release a crowd")
			time.Sleep(time.Duration(crowd) * dialEvery)
			synctest.Wait()
			assert.Equal(t, crowd, continued.Load(), "a node became ready in time for all")
		})
	}
}

func TestConnectionWaitsForTheFirstReadyNode(t *testing.T) {
	a := startNode(t, "a")
	a.ready.Store(false)
	address := startProxy(t, nil, a, a.address())
	answered := make(chan string, 1)
	go func() {
		name, _ := ask(t, a, address)
		answered <- name
	}()
	a.ready.Store(true)
	assert.Equal(t, "a", <-answered)
}

// The authorities may change while the balancer runs, and a node may get its new certificate before they do.
func TestANodeIsKnownByTheAuthoritiesOfThatMoment(t *testing.T) {
	a := startNode(t, "a")
	told := make(lines, 8)
	var connections atomic.Int32
	address := startProxy(t, func(c *Config) {
		later := c.TLS
		c.Logger = hclog.New(&hclog.LoggerOptions{Output: told})
		c.TLS = func() *tls.Config {
			if connections.Add(1) == 1 {
				return &tls.Config{RootCAs: x509.NewCertPool()}
			}
			return later()
		}
	}, a, a.address())
	name, err := ask(t, a, address)
	require.NoError(t, err)
	assert.Equal(t, "a", name)
	assert.Contains(t, <-told, "backend is not trusted")
}

// lines are what a logger writes.
type lines chan string

func (l lines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func TestConnectionEndsWhenPatienceDoesAndNothingIsReady(t *testing.T) {
	a := startNode(t, "a")
	a.ready.Store(false)
	address := startProxy(t, func(c *Config) { c.Patience = 20 * time.Millisecond }, a, a.address())
	_, err := ask(t, a, address)
	assert.Error(t, err)
}

func TestConnectionsEndWithTheirNodesReadiness(t *testing.T) {
	a, b := startNode(t, "a"), startNode(t, "b")
	b.ready.Store(false)
	address := startProxy(t, nil, a, a.address(), b.address())
	conn, err := tls.Dial("tcp", address, a.Client().Transport.(*http.Transport).TLSClientConfig)
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	_, err = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	require.NoError(t, err)
	_, err = conn.Read(make([]byte, 1))
	require.NoError(t, err)

	a.ready.Store(false)
	b.ready.Store(true)
	_, err = io.Copy(io.Discard, conn)
	if err != nil { // the connection was cut; the test's own deadline has not passed
		assert.NotContains(t, err.Error(), "i/o timeout")
	}
}

func TestMoreConnectionsThanAllowedWait(t *testing.T) {
	a := startNode(t, "a")
	address := startProxy(t, func(c *Config) { c.MaxConnections, c.ElectionTimeout = 1, time.Hour }, a, a.address())
	first, err := tls.Dial("tcp", address, a.Client().Transport.(*http.Transport).TLSClientConfig)
	require.NoError(t, err)
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		name, err := ask(t, a, address)
		assert.NoError(t, err)
		assert.Equal(t, "a", name)
	}()
	select {
	case <-answered:
		t.Error("a second connection was carried beside the first")
	case <-time.After(50 * time.Millisecond): // a longer wait would prove no more
	}
	first.Close()
	<-answered
}

func (n *node) port() string {
	_, port, _ := net.SplitHostPort(n.address())
	return port
}

func TestConnectionsGoToTheForwardPortOfANodeThatIsReady(t *testing.T) {
	a, b, behindA, behindB := startNode(t, "a"), startNode(t, "b"), startNode(t, "behind a"), startNode(t, "behind b")
	a.ready.Store(false)
	behindB.ready.Store(false)
	for _, ports := range [][]string{{behindB.port()}, {behindA.port(), behindB.port()}} {
		address := startProxy(t, func(c *Config) { c.ForwardPorts = ports }, a, a.address(), b.address())
		for range 2 {
			name, err := ask(t, a, address)
			require.NoError(t, err)
			assert.Equal(t, "behind b", name)
		}
	}
}

func TestAClosedForwardPortIsLogged(t *testing.T) {
	a, closed := startNode(t, "a"), devtest.Ports(t)
	told := make(lines, 8)
	startProxy(t, func(c *Config) {
		c.ForwardPorts, c.Logger = []string{strconv.Itoa(closed)}, hclog.New(&hclog.LoggerOptions{Output: told})
	}, a, a.address())
	assert.Contains(t, <-told, "at "+devtest.Loopback(closed)+" (--forward-port): connection refused")
}

func TestTheElectionHeaderIsRecognized(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(httpapi.ElectionHeader, "true")
		w.WriteHeader(http.StatusInternalServerError)
	}))
	defer server.Close()
	found, _ := new(backends).ask(t.Context(), &backend{address: server.Listener.Addr().String(), client: server.Client()}, patience)
	assert.Equal(t, electing, found)
}

func TestAnUnresponsiveNameServerStopsNoConnection(t *testing.T) {
	a := startNode(t, "a")
	var silent, asked atomic.Bool
	address := startProxy(t, func(c *Config) {
		c.lookup = func(ctx context.Context, _ string) ([]net.IPAddr, error) {
			if silent.Load() {
				asked.Store(true)
				<-ctx.Done()
			}
			return []net.IPAddr{{IP: net.IPv4(127, 0, 0, 1)}}, ctx.Err()
		}
	}, a, "example.com:"+a.port()) // the name in httptest's certificate
	for lookupHangs := false; !lookupHangs; silent.Store(true) { // a dial starts a lookup at most once a second
		lookupHangs = asked.Load()
		name, err := ask(t, a, address)
		require.NoError(t, err)
		require.Equal(t, "a", name)
	}
}

func TestALargeAnswerArrivesWhole(t *testing.T) {
	large := strings.Repeat("0123456", 1<<18)
	a := startNode(t, large)
	got, err := ask(t, a, startProxy(t, nil, a, a.address()))
	require.NoError(t, err)
	assert.True(t, got == large)
}

func TestNewRefusesWhatCannotBalance(t *testing.T) {
	three := []string{"a:1", "b:1", "c:1"}
	for says, config := range map[string]Config{
		"at least one backend":   {},
		`address "localhost"`:    {Backends: []string{"localhost"}},
		"2 ports for 3 backends": {Backends: three, ForwardPorts: []string{"1", "2"}},
		`"a:2" is not a port`:    {Backends: three, ForwardPorts: []string{"a:2"}},
		`"0" is not a port`:      {Backends: three, ForwardPorts: []string{"0"}},
		"--max-connections: -1":  {Backends: three, MaxConnections: -1},
		"--election-timeout: -":  {Backends: three, ElectionTimeout: -time.Second},
		"--interval: -":          {Backends: three, Interval: -time.Second},
		"--timeout: -":           {Backends: three, Timeout: -time.Second},
	} {
		_, err := New(config)
		assert.ErrorContains(t, err, says)
	}
}
