package workload

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Names returns the names of all workloads.
func Names() []string {
	return []string{"register", "list", "watch", "append", "generate", "heartbeat", "election", "coordinated", "mixed"}
}

// tasks are the kinds of parts. Each works until its context ends.
var tasks = map[string]func(context.Context, *part){
	"register": register, "list": lists, "watch": watches, "append": appends, "generate": generate,
	"heartbeat": heartbeats, "election": election, "coordinated": coordinated,
}

// mixes are the workloads that have several parts, with their weights. Any other workload is one part of weight 10.
var mixes = map[string][]choice[string]{
	// The register's operations show that the cluster serves.
	"coordinated": {{10, "coordinated"}, {10, "register"}},
	// About the proportions of a Kubernetes control plane: most reads list and then watch, and most writes are conditional on the version
	// read before.
	"mixed": {{30, "register"}, {15, "list"}, {25, "watch"}, {10, "append"}, {10, "generate"}, {5, "heartbeat"}, {5, "election"}},
}

// Parts returns the parts of the named workloads: for each prefix of process names, its share of the rate. It omits elections, because
// electors have their own timing.
func Parts(names ...string) (map[string]float64, error) {
	parts, err := newParts(names)
	shares := make(map[string]float64)
	for _, p := range parts {
		if p.kind != "election" && p.kind != "coordinated" {
			shares[p.label+"-"] = p.share
		}
	}
	return shares, err
}

// part is one kind of work within a workload: the names, rate and namespaces of its workers.
type part struct {
	*shared
	kind    string  // key in tasks
	label   string  // prefix of its workers' names: the kind, with a number if an earlier part has the same kind
	home    string  // its name in namespaces
	share   float64 // of the workload's rate and clients
	rate    float64
	clients int
}

// newParts returns the parts of the named workloads, with their names and shares.
func newParts(names []string) (parts []*part, err error) {
	if len(names) == 0 {
		return nil, errors.New("no workload specified; choose from " + strings.Join(Names(), ", "))
	}
	var kinds []choice[string]
	for _, name := range names {
		switch {
		case mixes[name] != nil:
			kinds = append(kinds, mixes[name]...)
		case tasks[name] != nil:
			kinds = append(kinds, choice[string]{10, name})
		default:
			return nil, fmt.Errorf("unknown workload %q; must be one of %s", name, strings.Join(Names(), ", "))
		}
	}
	count := make(map[string]int)
	for _, k := range kinds {
		label := k.what
		if count[k.what]++; count[k.what] > 1 {
			label += strconv.Itoa(count[k.what])
		}
		parts = append(parts, &part{kind: k.what, label: label, home: label, share: float64(k.weight) / float64(totalWeight(kinds))})
	}
	return parts, nil
}

// interval returns the average time between two operations of one client.
func (p *part) interval() time.Duration {
	return time.Duration(float64(p.clients) / p.rate * float64(time.Second))
}

// namespace returns the part's n-th namespace.
func (p *part) namespace(n int) string { return p.Prefix + "-" + p.home + "-" + strconv.Itoa(n) }

// namespacesPerPart is how many namespaces each part may use.
const namespacesPerPart = 3

// work runs the part's clients until ctx ends, each at its part of the rate. Whenever an operation is due, it calls step with the client's
// number. step does one or several operations.
func (p *part) work(ctx context.Context, step func(ctx context.Context, w *worker, number int)) {
	var all sync.WaitGroup
	for number := range p.clients {
		w := p.worker(p.label + "-" + strconv.Itoa(number))
		all.Go(func() {
			for pace := newPacer(p.interval(), w.rng); pace.wait(ctx); {
				step(ctx, w, number)
			}
		})
	}
	all.Wait()
}
