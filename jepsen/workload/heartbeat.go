package workload

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

const (
	// Renewal is how often a kubelet renews its Lease, leaseDuration the Lease's duration in seconds, and attempts how often it tries each
	// renewal.
	Renewal       = 10 * time.Second
	leaseDuration = 40
	attempts      = 5
	// Heartbeats follows Options.Prefix in the names of the namespaces with the kubelets' Leases.
	Heartbeats = "-heartbeat"
)

// heartbeats runs as many kubelets as make up the rate. Each renews its own Lease, and stays with one node of the cluster until that node
// fails.
func heartbeats(ctx context.Context, p *part) {
	var all sync.WaitGroup
	for n := range max(1, int(p.rate*Renewal.Seconds())) {
		k := &kubelet{worker: p.worker(fmt.Sprintf("%s-%d", p.label, n)), key: fmt.Sprintf("%s/node-%05d", p.namespace(0), n), node: n}
		all.Go(func() { k.run(ctx) })
	}
	all.Wait()
}

type kubelet struct {
	*worker
	key  string
	node int             // index of the endpoint
	last history.Version // the last known version of its Lease
}

func (k *kubelet) run(ctx context.Context) {
	// The first renewals spread over the whole interval. Later intervals are up to 4 % longer, as a kubelet's.
	pause := time.Duration(k.rng.Int64N(int64(Renewal)))
	for wait.For(ctx, pause) {
		for range attempts { // if all fail, the next renewal comes anyway
			if k.attempt(ctx) || !wait.For(ctx, time.Duration(100+k.rng.IntN(100))*time.Millisecond) {
				break
			}
		}
		pause = Renewal + time.Duration(k.rng.Int64N(int64(Renewal/25)))
	}
}

// attempt writes the Lease, conditional on the known version. If none is known, it reads the Lease first.
func (k *kubelet) attempt(ctx context.Context) bool {
	e := k.shared.Endpoints[k.node%len(k.shared.Endpoints)]
	if k.last.Revision == 0 {
		r := k.get(ctx, e, k.key)
		switch {
		case r.ok():
			k.last = r.version()
		case r.Answer.Code != 404:
			k.node++
			return false
		}
	}
	c := content{Key: k.key, ID: k.next(), Holder: k.name, Seconds: leaseDuration, Renewed: time.Now()}
	r := k.save(ctx, e, c, k.last)
	k.last = r.version()
	if !r.ok() && r.Answer.Code/100 != 4 {
		k.node++
	}
	return r.ok()
}
