package leaselock

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	utilerrors "k8s.io/apimachinery/pkg/util/errors"
)

const (
	// stagger is how long one server or address is tried alone (RFC 8305, section 5).
	stagger = 250 * time.Millisecond
	// lookupTimeout allows for an unresponsive DNS server with each of several search domains.
	lookupTimeout = time.Minute
	// prefetchPeriod is the age at which the addresses of unused nodes are refreshed.
	prefetchPeriod = 30 * time.Second
)

// dialer remembers the addresses of each name until a lookup returns others, so that a failover does not depend on DNS.
type dialer struct {
	resolve func(ctx context.Context, host string) ([]string, error)

	mu      sync.Mutex // guards lookups, and the field running of each
	lookups map[string]*lookup
}

type lookup struct {
	began   time.Time
	known   []string // from earlier lookups
	running bool
	done    chan struct{} // closed after found and err are set
	found   []string
	err     error
}

func newDialer() *dialer {
	return &dialer{resolve: net.DefaultResolver.LookupHost, lookups: map[string]*lookup{}}
}

func (d *dialer) prefetch(c *cluster) {
	for _, s := range c.servers {
		d.lookUp(s.url.Hostname(), prefetchPeriod)
	}
}

// lookUp returns the latest lookup of host. It starts one unless that is running or younger than maxAge.
func (d *dialer) lookUp(host string, maxAge time.Duration) *lookup {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := &lookup{began: time.Now(), running: true, done: make(chan struct{})}
	switch last := d.lookups[host]; {
	case last == nil:
	case last.running || time.Since(last.began) < maxAge:
		return last
	case last.err != nil: // even "no such host": a fallback DNS server may not know a private zone
		next.known = last.known
	default:
		next.known = last.found
	}
	d.lookups[host] = next
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
		defer cancel()
		next.found, next.err = d.resolve(ctx, host)
		d.mu.Lock()
		defer d.mu.Unlock()
		next.running = false
		close(next.done)
	}()
	return next
}

// dial tries the host's current addresses, and the remembered ones if DNS fails or is slow. Those may belong to another host by now,
// so they are used only if the caller verifies the server's certificate.
func (d *dialer) dial(ctx context.Context, address string, verified bool) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	l := d.lookUp(host, 0)
	var addresses []string
	var slow <-chan time.Time
	if verified && len(l.known) > 0 {
		addresses, slow = l.known, time.After(stagger/2)
	}
	select {
	case <-slow:
	case <-ctx.Done():
		return nil, fmt.Errorf("lookup %s: %w", host, ctx.Err())
	case <-l.done:
		if l.err == nil {
			addresses = l.found
		} else if addresses == nil {
			return nil, l.err
		}
	}
	return race(ctx, len(addresses), func(conn net.Conn) { conn.Close() }, func(ctx context.Context, i int) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(addresses[i], port))
	})
}

// race returns the first success of n > 0 attempts, or all errors. The next attempt starts after a failure, or after stagger.
// Later successes go to discard.
func race[T any](ctx context.Context, n int, discard func(T), try func(context.Context, int) (T, error)) (none T, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	won, failed, over := make(chan T), make(chan error, n), make(chan struct{})
	defer close(over)
	var failures []error
	for i := 0; len(failures) < n; i++ {
		var next <-chan time.Time
		if i < n {
			next = time.After(stagger)
			go func(i int) {
				result, err := try(ctx, i)
				if err != nil {
					failed <- err
					return
				}
				select {
				case won <- result:
				case <-over:
					discard(result)
				}
			}(i)
		}
		select {
		case result := <-won:
			return result, nil
		case err := <-failed:
			failures = append(failures, err)
		case <-next:
		}
	}
	return none, utilerrors.Reduce(utilerrors.NewAggregate(failures))
}
