// Package dial opens TCP connections that do not depend on DNS once a name has been resolved.
//
// With net.Dialer, each connection resolves its name within its own timeout. A resolver asks the second name server only after 5 s,
// so one unresponsive name server fails every connection with a shorter timeout.
//
// A lookup runs in a goroutine that outlives its caller, for at most a minute. A remembered address may belong to another host by now:
// callers must authenticate the server, as TLS does, or set Unverified.
package dial

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// headStart is how long after a lookup began a dial prefers its result. While DNS is healthy, outdated addresses are not dialed.
	headStart = 50 * time.Millisecond
	// lastChance is how long after a lookup began a dial waits for it if all known addresses have failed. It is short, because the
	// caller may have other servers to try.
	lastChance = 300 * time.Millisecond
	// stagger is how long one address is tried alone (RFC 8305, section 5).
	stagger = 250 * time.Millisecond
)

// Dialer remembers the addresses of each name until a lookup returns others. The zero value is ready, and safe for concurrent use.
type Dialer struct {
	// Timeout bounds connecting, but not the wait for a name's first addresses. Zero means no limit.
	Timeout time.Duration
	// Unverified means that the caller does not authenticate the server. The Dialer then remembers nothing, and acts as net.Dialer.
	Unverified bool
	// Lookup resolves a name; nil is net.DefaultResolver.
	Lookup func(ctx context.Context, host string) ([]net.IPAddr, error)

	connect Func // replaces TCP in tests

	mu      sync.Mutex // guards lookups
	lookups map[string]*lookup
}

// DialContext is like that of net.Dialer. Only a name that has never been resolved makes it wait for a slow lookup. If ctx ends
// first, the lookup continues and serves later calls.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil || d.Unverified || !strings.HasPrefix(network, "tcp") || !isName(host) {
		return (&net.Dialer{Timeout: d.Timeout}).DialContext(ctx, network, address)
	}
	l := d.refresh(host)
	addresses, err := l.addresses(ctx)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	conn, err := d.race(ctx, network, port, addresses, l)
	if err != nil && l.ended() && l.err != nil {
		return nil, fmt.Errorf("%w (dialed the last known address because the DNS lookup failed: %w)", err, l.err)
	}
	return conn, err
}

// Resolve returns once host has addresses, its lookup has failed, or ctx has ended. It keeps the first lookup out of the timeout of a
// request. The next dial reports a failure.
func (d *Dialer) Resolve(ctx context.Context, host string) {
	if isName(host) && !d.Unverified {
		_, _ = d.refresh(host).addresses(ctx)
	}
}

// Renew looks host up again, and waits for the result until the lookup has run for limit. It is for a caller that has not dialed for a
// long time.
func (d *Dialer) Renew(ctx context.Context, host string, limit time.Duration) {
	if isName(host) && !d.Unverified {
		d.refresh(host).await(ctx, limit)
	}
}

// ResolveAll calls Resolve on all servers at once, so that a later failover needs no DNS. It returns when the first call has ended.
// servers must not be empty.
func ResolveAll[Server interface{ Resolve(context.Context) }](ctx context.Context, servers []Server) {
	ended := make(chan struct{}, len(servers))
	for _, server := range servers {
		go func() {
			server.Resolve(ctx)
			ended <- struct{}{}
		}()
	}
	<-ended
}

// Func is the type of DialContext.
type Func = func(ctx context.Context, network, address string) (net.Conn, error)

// WithTimeout bounds each call of dial. A request's timeout does not, because http.Transport lets a dial outlive its request.
func WithTimeout(dial Func, timeout time.Duration) Func {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return dial(ctx, network, address)
	}
}

// race dials the addresses with staggered starts, and returns the first connection or else the first error. If l ends meanwhile, its
// new addresses are dialed next.
func (d *Dialer) race(ctx context.Context, network, port string, waiting []string, l *lookup) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	delay := stagger
	if d.Timeout > 0 {
		ctx, cancel = context.WithTimeout(ctx, d.Timeout)
		defer cancel()
	}
	if deadline, ok := ctx.Deadline(); ok {
		delay = min(delay, time.Until(deadline)/time.Duration(len(waiting)))
	}
	var (
		results  = make(chan result)
		returned = make(chan struct{})
		resolved = l.done // nil once its addresses have been added
		tried    []string
		running  int
		failure  error
	)
	defer close(returned)
	if l.ended() { // or the select below would start a second address at once
		resolved, waiting = nil, l.found
	}
	for {
		var next <-chan time.Time
		if len(waiting) > 0 {
			go d.try(ctx, network, net.JoinHostPort(waiting[0], port), results, returned)
			tried, waiting, running = append(tried, waiting[0]), waiting[1:], running+1
			next = time.After(delay)
		}
		if running == 0 && (resolved == nil || !l.await(ctx, lastChance)) {
			return nil, failure
		}
		select {
		case r := <-results:
			if r.err == nil {
				return r.conn, nil
			}
			failure, running = cmp.Or(failure, r.err), running-1
		case <-resolved:
			resolved = nil
			waiting = slices.DeleteFunc(slices.Clone(l.found), func(address string) bool { return slices.Contains(tried, address) })
		case <-next:
		}
	}
}

type result struct {
	conn net.Conn
	err  error
}

// try dials one address. It closes a connection that comes after the race has returned.
func (d *Dialer) try(ctx context.Context, network, address string, results chan<- result, returned <-chan struct{}) {
	connect := d.connect
	if connect == nil {
		connect = new(net.Dialer).DialContext
	}
	conn, err := connect(ctx, network, address)
	select {
	case results <- result{conn, err}:
	case <-returned:
		if err == nil {
			_ = conn.Close()
		}
	}
}

func isName(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil && host != ""
}
