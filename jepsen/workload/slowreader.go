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
	// stallTime is how long a slow reader reads nothing.
	stallTime = 5 * time.Second
	// heavy is the number of heavy objects. A client of its own changes each at most heavyWrites times while the reader stalls. In all this fills
	// the buffers of a connection and of a proxy's two connections, but is not so much as to be a fault of its own.
	heavy       = 4
	heavyWrites = 15
)

// slow watches everything at some node, and stops reading in between. Meanwhile clients change heavy objects until the server has sent more
// than the buffers between them hold, some megabytes. This finds a server that drops what it cannot send, and goes on.
func slow(ctx context.Context, p *part) {
	reader := p.worker(p.label + "-slow")
	var loaders []*worker
	for n := range heavy {
		loaders = append(loaders, p.worker(fmt.Sprintf("%s-load-%d", p.label, n)))
	}
	for ctx.Err() == nil {
		events, last := 0, uint64(0)
		s := watchRequest{Request: history.Request{Revision: text(max(1, p.newest.Load())), Bookmark: true}, Timeout: time.Minute, Narrow: true}
		s.Each = func(c *history.Change) bool {
			if events++; events == 5 {
				load(ctx, p, loaders)
				last = p.newest.Load()
			}
			return ctx.Err() == nil && (last == 0 || reached(c, false) < last)
		}
		reader.watch(ctx, reader.endpoint(), s)
		wait.For(ctx, p.SlowEvery+time.Duration(5+reader.rng.IntN(10))*time.Second)
	}
}

// load changes the heavy objects while the reader stalls. Its requests are small, but the events that they cause are large.
func load(ctx context.Context, p *part, loaders []*worker) {
	ctx, cancel := context.WithTimeout(ctx, stallTime)
	defer cancel()
	var all sync.WaitGroup
	for n, w := range loaders {
		key := fmt.Sprintf("%s/%s%d", p.namespace(0), heavyPrefix, n)
		all.Go(func() {
			pace := newPacer(stallTime/2/heavyWrites, w.rng)
			for range heavyWrites {
				c := content{Key: key, ID: w.next(), Holder: w.name, Weight: p.Weight}
				if r := w.patch(ctx, w.endpoint(), c, mergePatch); r.Answer.Code == 404 {
					c.ID = w.next()
					w.create(ctx, w.endpoint(), c)
				}
				if !pace.wait(ctx) {
					return
				}
			}
		})
	}
	all.Wait()
	wait.For(ctx, stallTime)
}
