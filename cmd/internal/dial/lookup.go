package dial

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"time"
)

const (
	// lookupTimeout allows for an unresponsive name server with each of several search domains.
	lookupTimeout = time.Minute
	// lookupPause is the least time from the end of one lookup of a name to the next.
	lookupPause = time.Second
	// maxNames bounds the names that a Dialer remembers.
	maxNames = 256
)

// lookup is one attempt to resolve a name.
type lookup struct {
	host  string
	began time.Time
	known []string // the addresses before it
	done  chan struct{}

	// run writes these before it closes done.
	found []string // known, if it has failed
	err   error
	end   time.Time
}

// refresh returns the latest lookup of host. It starts one unless one is running or has just ended.
func (d *Dialer) refresh(host string) *lookup {
	d.mu.Lock()
	defer d.mu.Unlock()
	last := d.lookups[host]
	if last != nil && (!last.ended() || time.Since(last.end) < lookupPause) {
		return last
	}
	next := &lookup{host: host, began: time.Now(), done: make(chan struct{})}
	switch {
	case last != nil:
		next.known = last.found
	case d.lookups == nil:
		d.lookups = make(map[string]*lookup)
	case len(d.lookups) >= maxNames:
		oldest := slices.MinFunc(slices.Collect(maps.Values(d.lookups)), func(a, b *lookup) int { return a.began.Compare(b.began) })
		delete(d.lookups, oldest.host)
	}
	d.lookups[host] = next
	go next.run(d.Lookup)
	return next
}

// run keeps the known addresses even after "no such host": a fallback name server may not know a private zone.
func (l *lookup) run(resolve func(context.Context, string) ([]net.IPAddr, error)) {
	defer close(l.done)
	if resolve == nil {
		resolve = net.DefaultResolver.LookupIPAddr
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	ips, err := resolve(ctx, l.host)
	if err == nil && len(ips) == 0 {
		err = &net.DNSError{Err: "no such host", Name: l.host, IsNotFound: true}
	}
	if l.err, l.end = err, time.Now(); err != nil {
		l.found = l.known
		return
	}
	for _, ip := range ips {
		l.found = append(l.found, ip.String())
	}
}

// addresses returns at least one address, or an error. The caller must not change them.
func (l *lookup) addresses(ctx context.Context) ([]string, error) {
	if len(l.known) > 0 && !l.await(ctx, headStart) {
		return l.known, nil
	}
	select {
	case <-l.done:
	case <-ctx.Done():
	}
	switch {
	case !l.ended():
		err := ctx.Err()
		return nil, &net.DNSError{UnwrapErr: err, Err: err.Error(), Name: l.host, IsTimeout: errors.Is(err, context.DeadlineExceeded)}
	case len(l.found) == 0:
		return nil, l.err
	}
	return l.found, nil
}

// await waits until the lookup has ended or has run for age, and reports whether it has ended.
func (l *lookup) await(ctx context.Context, age time.Duration) bool {
	select {
	case <-l.done:
	case <-ctx.Done():
	case <-time.After(age - time.Since(l.began)):
	}
	return l.ended()
}

func (l *lookup) ended() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}
