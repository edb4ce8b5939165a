package workload

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// watchedObjects is the number of objects that watches use. It is less than listedObjects, so that each object changes often.
const watchedObjects = 60

// watches has the clients change objects, which move between groups. As many further clients watch the objects in every way, and go from
// node to node.
func watches(ctx context.Context, p *part) {
	memory := newMemory()
	var all sync.WaitGroup
	for number := range p.clients {
		watcher := &watcher{part: p, worker: p.worker(fmt.Sprintf("%s-churner-%d", p.label, number))}
		all.Go(func() { watcher.run(ctx) })
	}
	all.Go(func() { slow(ctx, p) })
	p.work(ctx, func(ctx context.Context, w *worker, number int) {
		w.maintain(ctx, p.object(w.rng.IntN(watchedObjects)), memory)
	})
	all.Wait()
}

// watcher watches one scope for a while. Then it resumes that watch, or watches another scope, at another node.
type watcher struct {
	*worker
	part  *part
	scope history.Request // Key and Group of the watch
	last  uint64          // the revision up to which it has seen that, 0 if none
}

// start is a way to begin a watch.
type start int

const (
	onward     start = iota // from where it stopped
	backward                // from any revision since the beginning of the run
	ahead                   // from a revision that does not exist yet
	listed                  // from a list, as informers do
	streamed                // with initial events, which replace the list
	streamedAt              // with initial events of a state not older than some revision
	cached                  // with initial events from any state
	now                     // without any revision
	zero                    // with revision 0
)

func (c *watcher) run(ctx context.Context) {
	for ctx.Err() == nil {
		how := pick(c.rng, []choice[start]{{8, onward}, {3, backward}, {2, ahead}, {4, listed}, {3, streamed}, {1, streamedAt}, {1, cached}, {1, now}, {1, zero}})
		if how != onward || c.last == 0 {
			c.changeScope()
		}
		c.once(ctx, how)
		longest := min(max(c.part.interval(), time.Second/2), 4*time.Second)
		wait.For(ctx, time.Duration(c.rng.Int64N(int64(longest))))
	}
}

// changeScope chooses another scope to watch.
func (c *watcher) changeScope() {
	c.last = 0
	c.scope = history.Request{}
	switch pick(c.rng, []choice[string]{{3, "all"}, {4, "namespace"}, {3, "group"}, {2, "group everywhere"}, {2, "name"}}) {
	case "namespace":
		c.scope.Key = c.part.namespace(c.rng.IntN(namespacesPerPart)) + "/"
	case "group":
		c.scope.Key = c.part.namespace(c.rng.IntN(namespacesPerPart)) + "/"
		c.scope.Group = fmt.Sprintf("g%d", c.rng.IntN(groups))
	case "group everywhere":
		c.scope.Group = fmt.Sprintf("g%d", c.rng.IntN(groups))
	case "name":
		c.scope.Key = c.part.object(c.rng.IntN(watchedObjects))
	}
}

// once watches at a random node, until the server or the client ends the watch.
func (c *watcher) once(ctx context.Context, how start) {
	e := c.endpoint()
	s := watchRequest{Request: c.scope, Timeout: time.Duration(1+c.rng.IntN(20)) * time.Second}
	s.Bookmark = c.chance(70)
	newest := c.shared.newest.Load()
	switch how {
	case onward:
		s.Revision = text(cmp.Or(c.last, newest, 1))
	case backward:
		s.Revision = text(c.ancient(newest))
	case ahead:
		s.Revision = text(newest + 1 + c.rng.Uint64N(50))
	case listed:
		l := c.list(ctx, e, c.scope, "")
		if !l.ok() || l.Answer.Revision == 0 {
			return
		}
		c.last = l.Answer.Revision
		s.Revision = text(c.last)
		e = c.endpoint()
	case streamed, streamedAt, cached:
		s.Initial, s.Bookmark, s.Match = true, true, "NotOlderThan"
		if how == streamedAt {
			s.Revision = text(c.recent(newest))
		} else if how == cached {
			s.Revision = "0"
		}
	case zero:
		s.Revision = "0"
	}
	c.follow(ctx, e, s)
}

// follow watches for a number of events. Sometimes it stops reading for a while in between.
func (c *watcher) follow(ctx context.Context, e Endpoint, s watchRequest) {
	synthetic := s.Initial || s.Revision == "" || s.Revision == "0"
	enough := 1 + c.rng.IntN(200)
	stall := -1
	if c.chance(15) {
		stall = c.rng.IntN(20)
		enough += 1000 // so that it reads what it missed meanwhile
		s.Narrow, s.Timeout = true, time.Minute
	}
	events := 0
	s.Each = func(change *history.Change) bool {
		if change.InitialEnd {
			synthetic = false
		}
		c.last = max(c.last, reached(change, synthetic))
		events++
		if events == stall {
			return wait.For(ctx, time.Duration(4+c.rng.IntN(10))*time.Second)
		}
		return events < enough
	}
	if end := c.watch(ctx, e, s); !end.Opened || end.Reason == history.EndedByError {
		c.last = 0 // a watch cannot resume from there
	}
}
