package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

const (
	// Outside a fault, hosts connect at no more than connectsPerSecond, and no more than connectsAtOnce wait for their first response. So slow
	// servers lower the rate, and are not overloaded.
	connectsPerSecond = 100
	connectsAtOnce    = 16
	// settleWithin bounds the wait for a fleet to recover.
	settleWithin = 2 * time.Minute
)

// Options describe a fleet.
type Options struct {
	URLs  []string // of the proxies; the hosts are divided evenly among them
	CA    []byte   // PEM
	Nodes []string
	Hosts []Identity
	Watch bool // each host also watches its Lease
	// EagerPercent of the hosts ignore Retry-After.
	EagerPercent int
}

// Identity is a host's name, with its client certificate and key in PEM.
type Identity struct {
	Name             string
	Certificate, Key []byte
}

// Counts describe a period.
type Counts struct {
	// Reconnections counts the times that a host began to connect. Duplicates counts further connections that it opened before that one was
	// established: Go's transport dials for each waiting request, and keeps only the first connection.
	Reconnections int           `json:"reconnections"`
	Duplicates    int           `json:"duplicates"`
	Failed        int           `json:"failed"`            // requests without a response, or with 429 or 5xx
	Expired       int           `json:"expired"`           // Leases
	Gap           time.Duration `json:"gap"`               // the longest from a Lease's renewTime until its next renewal was acknowledged
	LastLate      time.Time     `json:"lastLate,omitzero"` // when the last gap above lateAfter ended
}

// tally collects Counts.
type tally struct {
	mu     sync.Mutex // guards counts; taken after a host's
	counts Counts
}

func (t *tally) dial(duplicate bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if duplicate {
		t.counts.Duplicates++
	} else {
		t.counts.Reconnections++
	}
}

func (t *tally) fail() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts.Failed++
}

func (t *tally) gap(d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts.Gap = max(t.counts.Gap, d)
	if d > lateAfter {
		t.counts.LastLate = time.Now()
	}
	if d > leaseDuration {
		t.counts.Expired++
	}
}

// take returns the counts, and begins a new period.
func (t *tally) take() (counts Counts) {
	t.mu.Lock()
	defer t.mu.Unlock()
	counts, t.counts = t.counts, Counts{}
	return counts
}

// fleet is the set of running hosts.
type fleet struct {
	options Options
	hosts   []*host
	tally   tally
	failed  error // why not all hosts have started
}

// The requests of a Client.
const (
	askCensus = "census"
	askSettle = "settle"
	askSpread = "spread"
)

// reply is the response to a request of a Client.
type reply struct {
	Connections map[string]int // by node
	Counts      Counts
	Error       string
}

// Serve runs a fleet for the Client at the other end of in and out, until in is closed or ctx ends.
func Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	requests, replies := json.NewDecoder(in), json.NewEncoder(out)
	f := new(fleet)
	if err := requests.Decode(&f.options); err != nil {
		return fmt.Errorf("failed to read the options: %w", err)
	}
	for i := range f.options.Hosts {
		h, err := newHost(&f.options, i, &f.tally)
		if err != nil {
			return err
		}
		f.hosts = append(f.hosts, h)
	}
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	ramp := (time.Duration(len(f.hosts))*time.Second/connectsPerSecond + renewEvery - 1).Truncate(renewEvery) // whole periods give an even load
	f.failed = pace(ctx, f.hosts, ramp, func(h *host) error {
		if err := h.connect(ctx); err != nil {
			return err
		}
		if f.options.Watch {
			running.Go(func() { h.watch(ctx) })
		}
		running.Go(func() { h.renew(ctx) })
		return nil
	})
	for ctx.Err() == nil {
		var request string
		if err := requests.Decode(&request); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		if err := replies.Encode(f.respond(ctx, request)); err != nil {
			return err
		}
	}
	return nil
}

// pace calls connect for each host, evenly over a period, or more slowly if the calls take long. It stops at the first error.
func pace(ctx context.Context, hosts []*host, period time.Duration, connect func(*host) error) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(connectsAtOnce)
	next := time.Now()
	for i, h := range hosts {
		group.Go(func() error {
			if err := connect(h); err != nil {
				return fmt.Errorf("failed to connect host %d of %d: %w", i+1, len(hosts), err)
			}
			return nil
		})
		if time.Since(next) > time.Second/10 { // make up for a late timer, but not for a slow server
			next = time.Now()
		}
		if next = next.Add(period / time.Duration(len(hosts))); !wait.For(running, time.Until(next)) {
			break
		}
	}
	return errors.Join(group.Wait(), ctx.Err())
}

func (f *fleet) respond(ctx context.Context, request string) (r reply) {
	if f.failed != nil {
		return reply{Error: f.failed.Error()}
	}
	var err error
	switch request {
	case askSettle:
		err = f.settle(ctx)
		r.Counts = f.tally.take()
	case askSpread:
		err = f.spread(ctx)
	}
	if err != nil {
		r.Error = err.Error()
	}
	r.Connections = make(map[string]int)
	for _, h := range f.hosts {
		r.Connections[h.lastNode()]++
	}
	return r
}

// settle waits until every host has renewed its Lease within about one period, and its watch has shown that.
func (f *fleet) settle(ctx context.Context) error {
	for began := time.Now(); wait.For(ctx, 250*time.Millisecond); {
		var behind []*host
		for _, h := range f.hosts {
			if !h.current(f.options.Watch) {
				behind = append(behind, h)
			}
		}
		if len(behind) == 0 {
			return nil
		}
		if time.Since(began) > settleWithin {
			for _, h := range behind {
				h.acknowledge(time.Time{}) // ends its open gap
			}
			return fmt.Errorf("after %s, %d of %d simulated hosts still fail to renew or to watch their Leases", settleWithin, len(behind), len(f.hosts))
		}
	}
	return ctx.Err()
}

// spread evens out the hosts of each proxy over the nodes. It closes surplus connections, and the proxy gives their successors to the node
// that has the fewest.
//
// It also disconnects hosts with two connections, which the proxy counts twice. A node that is briefly not ready sends GOAWAY, after which a
// host's watch stays on the old connection while its renewals use a new one.
func (f *fleet) spread(ctx context.Context) error {
	share := len(f.hosts)/len(f.options.URLs)/len(f.options.Nodes) + 1
	for began := time.Now(); time.Since(began) < settleWithin; {
		var surplus []*host
		seen := make(map[[2]string]int)
		for _, h := range f.hosts {
			route := [2]string{h.url, h.lastNode()}
			if seen[route]++; seen[route] > share+share/50+3 || h.open.Load() > 1 {
				surplus = append(surplus, h)
			}
		}
		if len(surplus) == 0 {
			return nil
		}
		err := pace(ctx, surplus, time.Duration(len(surplus))*time.Second/connectsPerSecond, func(h *host) error {
			h.disconnect()
			return h.connect(ctx)
		})
		if err != nil {
			return err
		}
		if err := f.settle(ctx); err != nil {
			return err
		}
	}
	return fmt.Errorf("after %s, the simulated hosts' connections are still unevenly distributed across the nodes", settleWithin)
}
