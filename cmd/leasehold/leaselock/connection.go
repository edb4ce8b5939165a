package leaselock

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sort"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/transport"
)

const (
	// silence is the time without a frame before a ping, and then the time for its response.
	silence = time.Second
	// connectTimeout is below the usual request timeout of 5 s, so that the caller sees why no server responded.
	connectTimeout = 4 * time.Second
	idleTimeout    = 30 * time.Second
)

// connection is a transport to one server. It is never reused after a failure, so that a load balancer chooses a node again.
type connection struct {
	server        *server
	base          *http.Transport
	authenticated http.RoundTripper
	status        int // of /readyz, when the connection was opened
	opened        time.Time
	retired       atomic.Bool // set by retire
	closed        atomic.Bool // a TCP connection was closed, perhaps only because it was idle
}

// order returns the servers in the order in which to try them. That of the nodes is random, to spread the clients. The server of
// last, which may be nil, comes last if that connection was retired.
func (c *cluster) order(last *connection) (servers []*server) {
	for _, i := range rand.Perm(len(c.servers)) {
		if s := c.servers[i]; !c.localProxy(s) {
			servers = append(servers, s)
		}
	}
	rank := func(s *server) int {
		switch {
		case last != nil && last.retired.Load() && s == last.server:
			return 3
		case !s.node:
			return 2
		case s == c.servers[0] && isNode(s.context):
			return 0
		}
		return 1
	}
	sort.SliceStable(servers, func(i, j int) bool { return rank(servers[i]) < rank(servers[j]) })
	return servers
}

// connect returns a connection to the first server that is ready. Failing that, any that responds will do: it may be about to elect a
// leader, or may not serve /readyz to this user.
func connect(d *dialer, servers []*server) (*connection, error) {
	ctx, cancel := context.WithTimeout(context.Background(), connectTimeout)
	defer cancel()
	var pending atomic.Int32
	pending.Store(int32(len(servers)))
	settled := make(chan struct{}) // closed once no server can turn out to be ready
	var fallback atomic.Pointer[connection]
	return race(ctx, len(servers), (*connection).retire, func(ctx context.Context, i int) (*connection, error) {
		c, err := open(ctx, d, servers[i])
		if err == nil && c.ready() {
			return c, nil
		}
		if pending.Add(-1) == 0 {
			close(settled)
		}
		if err == nil && !fallback.CompareAndSwap(nil, c) {
			c.retire()
			err = fmt.Errorf("/readyz responded with %d", c.status)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", servers[i].url.Host, err)
		}
		select {
		case <-settled:
		case <-ctx.Done():
		case <-time.After(time.Duration(len(servers)) * stagger):
		}
		return c, nil
	})
}

// open connects to a server, and requests /readyz.
func open(ctx context.Context, d *dialer, s *server) (*connection, error) {
	c, err := newConnection(d, s)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url.String()+"/readyz", nil)
	if err != nil {
		return nil, err
	}
	response, err := c.authenticated.RoundTrip(request)
	if err != nil {
		c.retire()
		return nil, err
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body) // or HTTP/1 closes the connection
	c.status = response.StatusCode
	return c, nil
}

// newConnection builds its own http.Transport, because client-go takes the ping timeouts only from the process's environment.
func newConnection(d *dialer, s *server) (*connection, error) {
	c, config := &connection{server: s, opened: time.Now()}, *s.config
	config.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
		conn, err := d.dial(ctx, address, s.url.Scheme == "https" && !s.config.Insecure)
		if err != nil {
			return nil, err
		}
		return reportingConn{conn, c}, nil
	}
	config.UserAgent = rest.DefaultKubernetesUserAgent() // for /readyz; other requests have their client's
	settings, err := config.TransportConfig()
	if err != nil {
		return nil, err
	}
	c.base = &http.Transport{DialContext: settings.DialHolder.Dial, Proxy: settings.Proxy, DisableCompression: settings.DisableCompression,
		TLSHandshakeTimeout: connectTimeout, IdleConnTimeout: idleTimeout, MaxIdleConnsPerHost: 25}
	if c.base.Proxy == nil {
		c.base.Proxy = utilnet.NewProxierWithNoProxyCIDR(http.ProxyFromEnvironment)
	}
	if c.base.TLSClientConfig, err = transport.TLSConfigFor(settings); err != nil {
		return nil, err
	}
	h2, err := http2.ConfigureTransports(c.base)
	if err != nil {
		return nil, err
	}
	h2.ReadIdleTimeout, h2.PingTimeout, h2.WriteByteTimeout = silence, silence, 2*silence
	h2.CountError = func(kind string) {
		if kind == "conn_close_lost_ping" {
			c.retire()
		}
	}
	c.authenticated, err = transport.HTTPWrappersForConfig(settings, c.base)
	return c, err
}

func (c *connection) ready() bool { return c.status == http.StatusOK }

func (c *connection) usable() bool { return c != nil && !c.retired.Load() && !c.closed.Load() }

// retire keeps new requests off c, which may be nil. Requests in progress continue, because their outcome would become unknown.
func (c *connection) retire() {
	if c != nil {
		c.retired.Store(true)
		go c.base.CloseIdleConnections() // closing TLS can block
	}
}

// reportingConn tells its owner when it is closed. Otherwise the next request would wait for a new connection to the same server, which
// may have failed.
type reportingConn struct {
	net.Conn
	owner *connection
}

func (r reportingConn) Close() error {
	r.owner.closed.Store(true)
	return r.Conn.Close()
}
