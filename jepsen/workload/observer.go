package workload

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// observers watch the whole store on every node during the whole run. Each resumes from the revision that it reached. They show the outcome
// of unanswered writes, and are judged like all watches.
type observers []*observer

type observer struct {
	w        *worker
	node     Endpoint
	revision atomic.Uint64 // all up to it was seen; written by run
}

// observe starts n watches of the whole store on each node. stop ends them and waits for them.
func observe(s *shared, n int) (all observers, stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for _, e := range s.Endpoints {
		for i := range n {
			o := &observer{w: s.worker(fmt.Sprintf("observer-%s-%d", e.Node, i)), node: e}
			all = append(all, o)
			running.Go(func() { o.run(ctx) })
		}
	}
	return all, func() {
		cancel()
		running.Wait()
	}
}

// await waits until all have seen everything up to a revision, or ctx ends.
func (all observers) await(ctx context.Context, revision uint64) {
	for _, o := range all {
		for o.revision.Load() < revision && ctx.Err() == nil {
			wait.For(ctx, 10*time.Millisecond)
		}
	}
}

func (o *observer) reach(revision uint64) { o.revision.Store(max(o.revision.Load(), revision)) }

// run lists once, and then watches and resumes until ctx ends. After a 410 it lists again. It asks a node less often the longer that node
// refuses.
func (o *observer) run(ctx context.Context) {
	listed := false
	for refused := 0; ctx.Err() == nil; refused++ {
		if !listed {
			l := o.w.list(ctx, o.node, history.Request{}, "")
			if l.ok() && l.Answer.Revision > 0 {
				listed = true
				o.reach(l.Answer.Revision)
			}
		}
		if listed {
			end := o.watch(ctx)
			listed = end.Code != http.StatusGone
			if end.Opened || !listed {
				refused = 0
			}
		}
		wait.For(ctx, time.Duration(o.w.rng.IntN(int(time.Second/2)<<min(refused/2, 2))))
	}
}

// watch resumes from the revision reached.
func (o *observer) watch(ctx context.Context) watchResult {
	return o.w.watch(ctx, o.node, watchRequest{
		Request: history.Request{Revision: text(o.revision.Load()), Bookmark: true},
		Timeout: time.Duration(60+o.w.rng.IntN(60)) * time.Second,
		Each: func(c *history.Change) bool {
			o.reach(reached(c, false))
			return true
		},
	})
}
