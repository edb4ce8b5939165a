package serve

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"

	"github.com/leasehold/leasehold/cluster/follow"
	"github.com/leasehold/leasehold/cmd/leasehold/serve/internal/memory"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/auth"
)

// budget keeps the API port within the node's memory.
type budget struct {
	limit   memory.Limit
	clients memory.Clients
	logger  hclog.Logger
	log     rate.Sometimes
	logFull rate.Sometimes

	// Set by apply.
	node     follow.Node
	follower *follow.Follower
}

func newBudget(logger hclog.Logger) *budget {
	return &budget{limit: memory.Adopt(logger), logger: logger, log: rate.Sometimes{Interval: 10 * time.Second}, logFull: rate.Sometimes{Interval: time.Minute}}
}

// apply lowers the limits of the API to what the memory allows. The divisors fit 512 MiB; from 4 GiB on the API's own defaults hold.
func (b *budget) apply(settings *httpapi.Config, node follow.Node) {
	b.node, b.follower = node, follow.New(node)
	settings.Follower = b.follower
	settings.Admit = b.admit
	settings.MaxWatches = cmp.Or(settings.MaxWatches, int(b.limit.Share(128<<10, httpapi.DefaultMaxWatches)))
	settings.MaxListBytes = b.limit.Share(8, httpapi.DefaultMaxListBytes)
	settings.MaxBodyBytes = b.limit.Share(32, httpapi.DefaultMaxBodyBytes)
	settings.MaxWorkBytes = b.limit.Share(2<<10, httpapi.DefaultMaxWorkBytes)
	settings.MaxCacheBytes = b.limit.Share(16, httpapi.DefaultMaxCacheBytes)
	settings.MaxRenderBytes = int64(b.limit / 4)
}

// listen returns the listener of the API port, whose connections may use so many file descriptors.
func (b *budget) listen(port net.Listener, files int) net.Listener {
	b.clients.SetLimit(b.limit, files)
	return b.clients.Listener(port, b.limit, func() { b.shed("too many clients are not reading their responses", int64(b.limit/1024)) })
}

// admit implements httpapi.Config.Admit.
func (b *budget) admit(r *http.Request, user string) bool {
	admitted := b.clients.Admit(r, user)
	if !admitted {
		b.logFull.Do(func() {
			b.logger.Warn("too many connections: new connections are limited to one request and cannot watch; raise the memory limit or the open file limit",
				"max_connections", b.clients.Max, "memory", int64(b.limit), "user", hclog.Quote(user))
		})
	}
	return admitted
}

// run frees memory whenever it is nearly used up, until ctx ends. apply must have been called.
func (b *budget) run(ctx context.Context) {
	b.limit.Run(ctx, func(live int64) {
		// If the store is what fills the memory, only a user who holds much loses connections.
		least := int64(b.limit / 32)
		if live-b.node.State().Bytes()-int64(b.node.History().Bytes()) > int64(b.limit/2) {
			least = int64(b.limit / 1024)
		}
		b.follower.AbortExpired()
		b.shed("the heap is near its limit", least)
	})
}

// shed closes connections of the user who holds most, if that is at least so many bytes.
func (b *budget) shed(cause string, least int64) {
	user, closed := b.clients.Shed(int64(b.limit/16), least)
	b.log.Do(func() {
		b.logger.Warn("memory is nearly used up", "cause", cause, "memory", int64(b.limit), "closed_connections", closed, "user", hclog.Quote(user))
	})
}

// attributing counts each connection towards the user who last authenticated on it, and remembers the credentials of its first request.
type attributing struct {
	httpapi.Authenticator
	rejected *rejectionTracker
}

func (a attributing) Authenticate(r *http.Request) (*auth.User, error) {
	user, err := a.Authenticator.Authenticate(r)
	if user != nil && memory.Attribute(r, user.Name) && !user.Forwarded {
		a.rejected.rememberCredentials(r, user.Name)
	}
	return user, err
}
