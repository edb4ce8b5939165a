package proxy

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster"
)

const (
	// defaultMaxConnections leaves room for 10,000 watches over HTTP/1.1, and as many other connections.
	defaultMaxConnections = 20000
	// grpcPatience is how long a client of gRPC waits for a connection. After each failed one it pauses longer, up to two minutes.
	grpcPatience = 20 * time.Second
)

// Config describes a balancer. The durations that are zero follow from ElectionTimeout: see cluster.Timing.
type Config struct {
	// Backends are the host:port of the nodes' API ports.
	Backends []string
	// ForwardPorts are the ports that get the connections, such as the etcd ports: one for all Backends, or one for each in their order.
	// Health is still checked at Backends. Default: the ports of Backends.
	ForwardPorts []string
	// TLS returns the TLS configuration for requests to a node's /readyz. It is called for each new connection. Required.
	TLS func() *tls.Config
	// MaxConnections bounds the client connections. A further one replaces a silent one, or waits. Default 20000.
	MaxConnections int
	// ElectionTimeout is that of the nodes. Default cluster.DefaultElectionTimeout.
	ElectionTimeout time.Duration
	// Interval is the pause between two health checks of a node. Timeout bounds one check, and one attempt to connect.
	Interval time.Duration
	Timeout  time.Duration
	// Patience is how long a new connection waits for a ready node before it is closed. It should be longer than an election. With
	// ForwardPorts the default is at least 20 s.
	Patience time.Duration
	// Drain is how long connections stay with a node that answers that it is not ready, while another node is ready. A node that is
	// stopping keeps them longer, and one that does not answer loses them at once.
	Drain time.Duration
	// Logger gets each backend's first condition, each change, and reminders while a backend is not ready. Default: none.
	Logger hclog.Logger

	idleAfter time.Duration                                                // health checks stop this long after the last client; zero means never
	tlsOf     func(address string) *tls.Config                             // replaces TLS
	lookup    func(ctx context.Context, host string) ([]net.IPAddr, error) // replaces DNS in tests
}

func (c Config) validate() error {
	if len(c.Backends) == 0 {
		return errors.New("--backends: at least one backend is required, such as host1:7443")
	}
	for _, address := range c.Backends {
		if err := checkBackend(address); err != nil {
			return fmt.Errorf("--backends: invalid address %q: %w", address, err)
		}
	}
	if n := len(c.ForwardPorts); n > 1 && n != len(c.Backends) {
		return fmt.Errorf("--forward-port: %d ports for %d backends: specify one port for all backends, or one for each", n, len(c.Backends))
	}
	for _, port := range c.ForwardPorts {
		if err := checkPort(port); err != nil {
			return fmt.Errorf("--forward-port: %w", err)
		}
	}
	switch {
	case c.MaxConnections < 0:
		return fmt.Errorf("--max-connections: %d must not be negative", c.MaxConnections)
	case c.ElectionTimeout < 0:
		return fmt.Errorf("--election-timeout: %s must not be negative", c.ElectionTimeout)
	case c.Interval < 0:
		return fmt.Errorf("--interval: %s must not be negative", c.Interval)
	case c.Timeout < 0:
		return fmt.Errorf("--timeout: %s must not be negative", c.Timeout)
	}
	return nil
}

// withDefaults returns the configuration with defaults for the fields that are zero.
func (c Config) withDefaults() Config {
	timing := c.timing()
	if len(c.ForwardPorts) > 0 {
		timing.Patience = max(timing.Patience, grpcPatience)
	}
	c.MaxConnections = cmp.Or(c.MaxConnections, defaultMaxConnections)
	c.Interval = cmp.Or(c.Interval, timing.CheckEvery)
	c.Timeout = cmp.Or(c.Timeout, timing.CheckTimeout)
	c.Patience = cmp.Or(c.Patience, timing.Patience)
	c.Drain = cmp.Or(c.Drain, timing.Drain)
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	return c
}

func (c Config) timing() cluster.Timing { return cluster.TimingOf(c.ElectionTimeout) }

func (c Config) tlsFor(address string) *tls.Config {
	if c.tlsOf != nil {
		return c.tlsOf(address)
	}
	return c.TLS()
}

// forwardAddress returns where the connections go for the backend with that index and address.
func (c Config) forwardAddress(i int, address string) string {
	if len(c.ForwardPorts) == 0 {
		return address
	}
	host, _, _ := net.SplitHostPort(address) // validate has checked it
	return net.JoinHostPort(host, c.ForwardPorts[i%len(c.ForwardPorts)])
}
