package dial

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Addresses of the simulated network. All others accept at once.
const (
	refusing = "192.0.2.1"
	silent   = "2001:db8::1"
	slow     = "192.0.2.2" // accepts after two staggers, even if the dial was cancelled
	first    = "192.0.2.10"
	second   = "192.0.2.20"
)

// network is a Dialer with a simulated name server and simulated hosts.
type network struct {
	Dialer
	zone            atomic.Pointer[zone]
	lookups, closed atomic.Int32
}

type zone struct {
	delay     time.Duration
	addresses []string
}

type conn struct {
	net.Conn
	host   string
	closed *atomic.Int32
}

func (c conn) Close() error { c.closed.Add(1); return nil }

func simulate(t *testing.T, test func(*testing.T, *network)) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{}
		n.Timeout = time.Second
		n.Lookup = func(ctx context.Context, _ string) (ips []net.IPAddr, _ error) {
			n.lookups.Add(1)
			z := n.zone.Load()
			select {
			case <-time.After(z.delay):
			case <-ctx.Done():
				return nil, ctx.Err()
			}
			for _, address := range z.addresses {
				ips = append(ips, net.IPAddr{IP: net.ParseIP(address)})
			}
			return ips, nil
		}
		n.connect = func(ctx context.Context, _, address string) (net.Conn, error) {
			host, _, _ := net.SplitHostPort(address)
			switch host {
			case refusing:
				return nil, syscall.ECONNREFUSED
			case silent:
				<-ctx.Done()
			case slow:
				time.Sleep(2 * stagger)
				return conn{host: host, closed: &n.closed}, nil
			}
			return conn{host: host, closed: &n.closed}, ctx.Err()
		}
		defer time.Sleep(lookupTimeout) // a bubble must outlive its goroutines
		test(t, n)
	})
}

// publish changes what the name server responds, and lets the pause between lookups pass.
func (n *network) publish(delay time.Duration, addresses ...string) {
	n.zone.Store(&zone{delay, addresses})
	time.Sleep(lookupPause)
}

// dial returns the host that it has reached within two seconds.
func (n *network) dial() (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	c, err := n.DialContext(ctx, "tcp", "node.test:1")
	if err != nil {
		return "", err
	}
	return c.(conn).host, nil
}

func TestDialAfterAChangeInDNS(t *testing.T) {
	for name, c := range map[string]struct {
		before string
		delay  time.Duration
		after  []string
		want   string
	}{
		"unresponsive name server":                 {first, time.Hour, nil, first},
		"name is gone":                             {first, 0, nil, first},
		"old address belongs to another host":      {first, time.Millisecond, []string{second}, second},
		"old address refuses":                      {refusing, 200 * time.Millisecond, []string{second}, second},
		"old address drops packets":                {silent, 900 * time.Millisecond, []string{second}, second},
		"only the last of many addresses responds": {first, 0, []string{silent, refusing, silent, silent, silent, silent, second}, second},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, n *network) {
				n.publish(0, c.before)
				n.Resolve(t.Context(), "node.test")
				n.publish(c.delay, c.after...)
				got, err := n.dial()
				require.NoError(t, err)
				assert.Equal(t, c.want, got)
			})
		})
	}
}

func TestTimeoutDoesNotCoverTheFirstLookup(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		n.publish(10*time.Second, first)
		_, err := n.DialContext(t.Context(), "tcp", "node.test:1")
		assert.NoError(t, err)
	})
}

func TestLookupOutlivesItsCaller(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		n.publish(3*time.Second, first)
		_, err := n.dial()
		var failed *net.DNSError
		require.ErrorAs(t, err, &failed)
		assert.True(t, failed.Timeout())
		assert.ErrorIs(t, err, context.DeadlineExceeded)

		_, err = n.dial()
		assert.NoError(t, err)
	})
}

func TestRefusalIsReportedWithoutWaitingForASlowLookup(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		n.publish(0, refusing)
		n.Resolve(t.Context(), "node.test")
		n.publish(900*time.Millisecond, second)
		_, err := n.dial()
		assert.ErrorIs(t, err, syscall.ECONNREFUSED)

		time.Sleep(time.Second)
		got, _ := n.dial()
		assert.Equal(t, second, got)
	})
}

func TestErrorsKeepTheirCauses(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		n.publish(0)
		_, err := n.dial()
		assert.EqualError(t, err, "dial tcp: lookup node.test: no such host")

		n.publish(0, silent)
		_, err = n.DialContext(t.Context(), "tcp", "node.test:1")
		assert.ErrorIs(t, err, context.DeadlineExceeded)

		n.publish(0)
		_, err = n.dial()
		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.ErrorAs(t, err, new(*net.DNSError))
	})
}

func TestDialsShareOneLookup(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		n.publish(time.Second, first)
		var dials sync.WaitGroup
		for range 10 {
			dials.Go(func() {
				for range 10 {
					_, err := n.dial()
					assert.NoError(t, err)
				}
			})
		}
		dials.Wait()
		assert.EqualValues(t, 1, n.lookups.Load())
	})
}

func TestConnectionThatLosesTheRaceIsClosed(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		n.publish(0, slow, first)
		got, _ := n.dial()
		assert.Equal(t, first, got)
		time.Sleep(time.Second)
		assert.EqualValues(t, 1, n.closed.Load())
	})
}

func TestOldestNameIsForgotten(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		n.publish(time.Millisecond, first)
		for i := range maxNames + 1 {
			n.Resolve(t.Context(), fmt.Sprint("node", i))
		}
		assert.Len(t, n.Dialer.lookups, maxNames)
		assert.NotContains(t, n.Dialer.lookups, "node0")
	})
}

func TestZeroDialerReachesNamesAndAddresses(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	var d Dialer
	for _, host := range []string{"127.0.0.1", "localhost"} {
		c, err := d.DialContext(t.Context(), "tcp", net.JoinHostPort(host, port))
		require.NoError(t, err)
		assert.IsType(t, &net.TCPConn{}, c, "callers set TCP options")
		c.Close()
	}
	assert.Len(t, d.lookups, 1)
}

func TestOnlyTheFirstAddressIsDialedIfItAccepts(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		n.publish(0, first, second)
		for range 20 {
			host, err := n.dial()
			require.NoError(t, err)
			assert.Equal(t, first, host)
		}
		synctest.Wait()
		assert.Zero(t, n.closed.Load(), "spare connections")
	})
}

// server takes delay to resolve.
type server struct {
	delay    time.Duration
	resolved atomic.Bool
}

func (s *server) Resolve(context.Context) {
	time.Sleep(s.delay)
	s.resolved.Store(true)
}

func TestResolveAllWaitsOnlyForTheFirstServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		late, early := &server{delay: time.Minute}, &server{delay: time.Second}
		ResolveAll(t.Context(), []*server{late, early})
		assert.True(t, early.resolved.Load())
		assert.False(t, late.resolved.Load())
		time.Sleep(time.Minute)
		assert.True(t, late.resolved.Load())
	})
}

func TestWithTimeoutEndsADialThatHasNoDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hang := func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		_, err := WithTimeout(hang, time.Second)(t.Context(), "tcp", "node:443")
		assert.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

func TestRenewWaitsForASlowLookupButNotForASilentOne(t *testing.T) {
	for delay, want := range map[time.Duration]string{2 * headStart: "192.0.2.2", 5 * time.Second: "192.0.2.1"} {
		synctest.Test(t, func(t *testing.T) {
			var lookups byte
			d := &Dialer{Lookup: func(context.Context, string) ([]net.IPAddr, error) {
				time.Sleep(delay)
				lookups++
				return []net.IPAddr{{IP: net.IPv4(192, 0, 2, lookups)}}, nil
			}}
			d.Resolve(t.Context(), "node")
			time.Sleep(time.Hour)
			d.Renew(t.Context(), "node", time.Second)
			latest := d.refresh("node")
			addresses, err := latest.addresses(t.Context())
			require.NoError(t, err)
			assert.Equal(t, []string{want}, addresses)
			<-latest.done
		})
	}
}
