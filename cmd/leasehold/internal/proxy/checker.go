package proxy

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/process"
)

// idleAfter is how long after its last client a proxy with --idle-checks=false stops its health checks.
const idleAfter = 10 * time.Second

// checker owns the goroutines that check the backends: one for each, and none while the proxy is idle. A backend without one is never
// ready, so no client is forwarded on an outdated result.
type checker struct {
	backends *backends

	mu       sync.Mutex          // guards what follows; taken before backends.mu
	running  bool                // run has begun, and its context has not ended
	stops    map[*backend]func() // each stops the checks of one backend, and waits for that
	users    int                 // client connections and /readyz requests
	lastUsed time.Time
}

// run checks the backends until ctx ends.
func (c *checker) run(ctx context.Context) {
	c.change(func() { c.running, c.lastUsed = true, time.Now() })
	defer c.change(func() { c.running = false })
	after := c.backends.config.idleAfter
	ticks := time.Tick(after / 4) // nil if the proxy never idles
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
			c.change(func() {
				if c.users == 0 && time.Since(c.lastUsed) >= after {
					c.backends.idle.Store(true)
				}
			})
		}
	}
}

// use keeps the health checks running until done is called.
func (c *checker) use() (done func()) {
	c.change(func() {
		c.users++
		c.backends.idle.Store(false)
	})
	return func() { c.change(func() { c.users, c.lastUsed = c.users-1, time.Now() }) }
}

// setBackends replaces the list of nodes. Those that stay keep their connections and their condition.
func (c *checker) setBackends(addresses []string) {
	c.change(func() { c.backends.set(addresses) })
}

// change calls update under the lock, and then starts and stops health checks to match.
func (c *checker) change(update func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	update()
	var wanted []*backend
	if c.running && !c.backends.idle.Load() {
		wanted = c.backends.all()
	}
	for b, stop := range c.stops {
		if !slices.Contains(wanted, b) {
			stop()
			delete(c.stops, b)
			c.backends.forget(b)
		}
	}
	for _, b := range wanted {
		if c.stops[b] == nil {
			c.stops[b] = process.Background(context.Background(), func(ctx context.Context) { c.backends.watch(ctx, b) })
		}
	}
}
