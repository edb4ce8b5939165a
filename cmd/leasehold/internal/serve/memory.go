package serve

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"

	"github.com/leasehold/leasehold/cluster/changefeed"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/serve/memory"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/auth"
)

// memoryLimiter keeps the connections and requests of the API port within the node's memory limit.
type memoryLimiter struct {
	limit          memory.Limit
	clients        memory.Clients
	logger         hclog.Logger
	shedLogLimit   rate.Sometimes // rate-limits the warning about closed connections
	rejectLogLimit rate.Sometimes // rate-limits the warning about the connection limit

	// configureAPI sets these fields.
	node            changefeed.Node
	watchDispatcher *changefeed.Dispatcher
}

func newMemoryLimiter(logger hclog.Logger) *memoryLimiter {
	return &memoryLimiter{limit: memory.Adopt(logger), logger: logger, shedLogLimit: rate.Sometimes{Interval: 10 * time.Second}, rejectLogLimit: rate.Sometimes{Interval: time.Minute}}
}

// configureAPI sets each of the API's limits to a fraction of the node's memory limit. The fractions are tuned for a memory limit of 512 MiB.
// m.limit.Share(n, max) returns 1/n of the memory limit, but at most max.
func (m *memoryLimiter) configureAPI(apiConfig *httpapi.Config, node changefeed.Node) {
	m.node, m.watchDispatcher = node, changefeed.New(node)
	apiConfig.Dispatcher = m.watchDispatcher
	apiConfig.Admit = m.admit
	apiConfig.MaxWatches = cmp.Or(apiConfig.MaxWatches, int(m.limit.Share(128<<10, httpapi.DefaultMaxWatches)))
	apiConfig.MaxListBytes = m.limit.Share(8, httpapi.DefaultMaxListBytes)
	apiConfig.MaxBodyBytes = m.limit.Share(32, httpapi.DefaultMaxBodyBytes)
	apiConfig.MaxWorkBytes = m.limit.Share(2<<10, httpapi.DefaultMaxWorkBytes)
	apiConfig.MaxCacheBytes = m.limit.Share(16, httpapi.DefaultMaxCacheBytes)
	apiConfig.MaxRenderBytes = int64(m.limit / 4)
}

// limitListener wraps the API port's listener to enforce the connection limit. Its connections may use up to maxFiles file descriptors.
func (m *memoryLimiter) limitListener(listener net.Listener, maxFiles int) net.Listener {
	m.clients.SetLimit(m.limit, maxFiles)
	return m.clients.Listener(listener, m.limit, func() { m.shedConnections("too many clients are not reading their responses", int64(m.limit/1024)) })
}

// admit implements httpapi.Config.Admit: it reports whether the request's connection is within the connection limit and may stay open.
func (m *memoryLimiter) admit(r *http.Request, user string) bool {
	admitted := m.clients.Admit(r, user)
	if !admitted {
		m.rejectLogLimit.Do(func() {
			m.logger.Warn("too many connections: new connections are closed after one request and cannot watch. Raise the node's memory limit or its open file limit",
				"max_connections", m.clients.Max, "memory", int64(m.limit), "user", hclog.Quote(user))
		})
	}
	return admitted
}

// run frees memory whenever the heap is near its limit, until ctx is canceled. configureAPI must be called first.
func (m *memoryLimiter) run(ctx context.Context) {
	m.limit.Run(ctx, func(liveBytes int64) {
		// Normally, disconnect only a user who holds at least 1/32 of the memory limit. But if objects and watch history do not explain the heap's
		// size, many clients together are the likely cause, so use a much lower threshold.
		minUserBytes := int64(m.limit / 32)
		if liveBytes-m.node.State().Bytes()-int64(m.node.History().Bytes()) > int64(m.limit/2) {
			minUserBytes = int64(m.limit / 1024)
		}
		m.watchDispatcher.AbortExpired()
		m.shedConnections("the heap is near its limit", minUserBytes)
	})
}

// shedConnections closes connections of the user with the highest estimated memory usage, if that usage is at least minUserBytes.
func (m *memoryLimiter) shedConnections(cause string, minUserBytes int64) {
	user, closed := m.clients.Shed(int64(m.limit/16), minUserBytes)
	m.shedLogLimit.Do(func() {
		m.logger.Warn("memory is nearly used up", "cause", cause, "memory", int64(m.limit), "closed_connections", closed, "user", hclog.Quote(user))
	})
}

// connectionAuthenticator wraps an Authenticator to charge each connection's memory to the user who last authenticated on it. It also passes the
// credentials of a connection's first authenticated request to the rejectionTracker, which uses them to attribute later 401 responses.
type connectionAuthenticator struct {
	httpapi.Authenticator
	rejections *rejectionTracker
}

func (a connectionAuthenticator) Authenticate(r *http.Request) (*auth.User, error) {
	user, err := a.Authenticator.Authenticate(r)
	if user != nil && memory.Attribute(r, user.Name) && !user.Forwarded {
		a.rejections.rememberCredentials(r, user.Name)
	}
	return user, err
}
