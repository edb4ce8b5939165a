package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// holderKinds are the timings of holders, by the prefix of their names.
var holderKinds = []struct {
	name string
	Timing
}{
	{"default", Timing{15 * time.Second, 10 * time.Second, 2 * time.Second, 5 * time.Second}}, // kube-controller-manager, controller-runtime
	{"bare", Timing{15 * time.Second, 10 * time.Second, 2 * time.Second, 0}},                  // a plain clientset
	{"tight", Timing{5 * time.Second, 3 * time.Second, time.Second, 1500 * time.Millisecond}},
	{"vip", Timing{5 * time.Second, 3 * time.Second, time.Second, 10 * time.Second}}, // kube-vip
}

const (
	// holdersPerNode is how many holders of each kind one node gets.
	holdersPerNode = 2
	// settleWithin bounds Settle.
	settleWithin = 2 * time.Minute
)

// HolderCount returns the number of Holders for a cluster of so many nodes.
func HolderCount(nodes int) int { return len(holderKinds) * holdersPerNode * nodes }

// HoldersOptions describe Holders.
type HoldersOptions struct {
	URL, CAFile, Token string
	Recorder           *history.Recorder
	Nodes              []string
	// Balanced means that URL is a balancer of connections, and that the common name in a server's certificate is the name of the node.
	Balanced bool
	// Imbalance is by how many connections of other clients the nodes may differ.
	Imbalance int
}

// Holders are client-go's electors, each with connections of its own and a Lease that nobody else wants. So every loss is needless.
type Holders struct {
	options HoldersOptions
	all     []*holder
	direct  map[string]*holder // those of all that run in another process, by name
}

// NewHolders returns holders that have not started yet.
func NewHolders(o HoldersOptions) *Holders {
	h := &Holders{options: o}
	for _, kind := range holderKinds {
		for i := range holdersPerNode * len(o.Nodes) {
			h.all = append(h.all, &holder{options: &h.options, name: fmt.Sprintf("%s-%d", kind.name, i), timing: kind.Timing, home: o.Nodes[i%len(o.Nodes)]})
		}
	}
	return h
}

// Run holds the Leases until ctx ends. After a loss a holder begins again with new connections, as a restarted process does.
func (h *Holders) Run(ctx context.Context) error {
	if _, err := connect(&h.options, 0); err != nil {
		return err
	}
	var all sync.WaitGroup
	for _, one := range h.all {
		if h.direct[one.name] != nil {
			continue
		}
		all.Go(func() {
			for wait.For(ctx, rand.N(one.timing.RetryPeriod)) {
				one.hold(ctx)
			}
		})
	}
	all.Wait()
	return nil
}

// Settle spreads the holders of each kind evenly over the nodes, and returns once each has renewed its Lease there.
func (h *Holders) Settle(ctx context.Context) error { return h.settle(ctx, h.options.Balanced) }

// Recover returns once each holder has renewed its Lease, at any node.
func (h *Holders) Recover(ctx context.Context) error { return h.settle(ctx, false) }

func (h *Holders) settle(ctx context.Context, atHome bool) error {
	patient, cancel := context.WithTimeout(ctx, settleWithin)
	defer cancel()
	began := time.Now()
	for {
		var unsettled []string
		for _, one := range h.all {
			if !one.settledSince(began, atHome) {
				unsettled = append(unsettled, one.name)
			}
		}
		if len(unsettled) == 0 || ctx.Err() != nil {
			return nil
		}
		if patient.Err() != nil {
			return fmt.Errorf("timed out after %s waiting for electors to renew their Leases through the expected nodes; electors still pending: %s",
				settleWithin, strings.Join(unsettled, ", "))
		}
		if atHome {
			if err := h.spreadDirect(); err != nil {
				return err
			}
			h.spread(patient)
		}
		wait.For(patient, 100*time.Millisecond)
	}
}

// spread gives a connection to its home to each holder that uses another node. Connections to other nodes stay open meanwhile, because
// the balancer prefers the node that has the fewest.
func (h *Holders) spread(ctx context.Context) {
	var astray []*connection
	defer func() {
		for _, c := range astray {
			c.close()
		}
	}()
	most := 2 * (len(h.all) + h.options.Imbalance)
	for _, one := range h.all {
		for one.away() && len(astray) < most {
			c, err := connect(&h.options, one.timing.Timeout)
			if err != nil {
				return
			}
			if c.open(ctx) != one.home || !one.move(c) {
				astray = append(astray, c)
			}
		}
	}
	if len(astray) >= most {
		wait.For(ctx, time.Second/2) // the balancer does not use some node yet
	}
}
