package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/follow"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/httpapi/audit"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
	"github.com/leasehold/leasehold/httpapi/discovery"
)

// Config configures the handler that New returns.
type Config struct {
	// Authenticator finds the user of a request. Required.
	Authenticator Authenticator

	// Reauthenticator authenticates the requests of open watches and streams again, about twice a minute. Nil means Authenticator. Set it
	// if that one keeps statistics of requests.
	Reauthenticator Authenticator

	// Audit records an event for each request except health checks, and one more when a watch begins. Nil records none.
	Audit Auditor

	// AuditOmitsRenewals leaves out the successful writes that change nothing but the renewTime of a Lease that has a holder.
	AuditOmitsRenewals bool

	// Rights decides which requests a user may make. Nil means the roles that every cluster begins with: system:masters may do
	// everything; all others may only use discovery and ask about themselves.
	Rights auth.Rights

	// GarbageCollected reports whether a Kubernetes cluster sees the Leases and LeaseCandidates. The stored finalizers of its garbage
	// collector then hold an object against all requests, and not only against those of a front proxy. Nil means false.
	GarbageCollected func() bool

	// Logger gets the changes of state that an operator needs to know. Requests are logged at Debug. Nil logs nothing.
	Logger hclog.Logger

	// Version is the version of this program. /version returns it together with the Kubernetes version.
	Version string

	// Documents holds the result of discovery.New for discovery.Served and Version, so that several handlers in one process can share it.
	// If it is nil, New makes it, which takes some milliseconds. With CBOR, New always makes its own.
	Documents discovery.Documents

	// Metrics is the registry for the handler's metrics; /metrics serves all of it. Nil means a new registry.
	Metrics *prometheus.Registry

	// CountLeases returns, by namespace, how many Leases are stored, and how many of them have a holder and have passed lease.End. It is for
	// a program that scans the Leases at each scrape anyway. The handler only reads the maps. Nil means that each scrape decodes all Leases.
	CountLeases func() (stored, expired map[string]int)

	// Tracer makes the spans of requests for stored objects. Nil makes none.
	Tracer trace.Tracer

	// Follower wakes the watches. All servers of a node should share one, made by follow.New. Nil means a new one.
	Follower *follow.Follower

	// Extra holds the endpoints of this program that are not part of Kubernetes, by path. Users need the right to the path.
	Extra map[string]Extra

	// Guest reports whether a kube-apiserver stores its Leases here. No namespace can be deleted then: it would live on in that cluster,
	// whose clients would lose the Leases that they hold. Nil means false.
	Guest func() bool

	// Electing reports whether the cluster is changing its leader, so that a client would gain nothing at another node. A node that is not
	// ready then holds requests until their deadline, keeps its connections, and sets ElectionHeader. Nil means false.
	Electing func() bool

	// Admit is called for each authenticated request except health checks. It reports whether the request's connection may stay open. If
	// not, the response closes the connection, and a watch gets 429. Nil admits all.
	Admit func(r *http.Request, user string) bool

	// Responded is called after each request for Leases except dry runs, from many goroutines. It may be nil.
	Responded func(LeaseResponse)

	// QueueWait is how long a request waits for its user's share of one of the limits below before it gets 429. At most half of Deadline
	// counts. 0 means that of cluster.TimingOf for the default election timeout.
	QueueWait time.Duration

	// MaxInFlight limits the requests being answered at one time, watches not counted. As many more may wait for a place, and as many for
	// their 429. 0 means DefaultMaxInFlight.
	MaxInFlight int

	// MaxWatches bounds the watches open at one time. 0 means DefaultMaxWatches.
	MaxWatches int

	// MaxWatchConnections bounds those of them that come over HTTP/1.1, and so take a connection each. 0 means MaxWatches.
	MaxWatchConnections int

	// MaxListBytes limits the memory of the lists, large objects and large events being sent at one time, in bytes, by a rough estimate.
	// One larger list may be sent. 0 means DefaultMaxListBytes.
	MaxListBytes int64

	// MaxBodyBytes limits the bodies above 4 KiB that are held at one time, and what headers have above 16 KiB, in bytes.
	// 0 means DefaultMaxBodyBytes.
	MaxBodyBytes int64

	// MaxWorkBytes limits the large bodies that are decoded or proposed at one time, in bytes. One larger body may be, and other users get a
	// quarter more. The worst body of 512 KiB takes about 150 MB when decoded. 0 means DefaultMaxWorkBytes.
	MaxWorkBytes int64

	// MaxRenderBytes limits the memory of one list in another encoding than protobuf, in bytes. A larger list gets an error that asks for
	// pages. 0 means no limit.
	MaxRenderBytes int64

	// MaxCacheBytes limits the cache of objects rendered as JSON, in bytes. 0 means DefaultMaxCacheBytes.
	MaxCacheBytes int64

	// ShardedListAndWatch enables the parameter shardSelector (KEP-5866) for lists, watches and deletions of collections. Otherwise the
	// parameter is ignored, whatever its value.
	ShardedListAndWatch bool

	// CBOR enables CBOR for request bodies, answers and watches, like kube-apiserver's gate CBORServingAndStorage. Objects are stored in
	// the same form with and without it.
	CBOR bool

	// LenientMicroTime lets clients write acquireTime, renewTime and pingTime with zero to nine fractional digits. Stored and returned
	// times always have six.
	LenientMicroTime bool

	// Deadline limits the time of a command, counted from the arrival of its request. After it the client gets an unknown outcome. 0
	// means DefaultDeadline.
	Deadline time.Duration
}

// Defaults of Config.
const (
	DefaultMaxInFlight   = 2000
	DefaultMaxWatches    = 20000
	DefaultMaxListBytes  = 512 << 20
	DefaultMaxBodyBytes  = 32 << 20
	DefaultMaxWorkBytes  = 1 << 20
	DefaultMaxCacheBytes = 128 << 20
	DefaultDeadline      = store.DefaultDeadline
)

// Validate returns an error if a required field is missing or a limit is negative.
func (c *Config) Validate() error {
	switch {
	case c.Authenticator == nil:
		return errors.New("httpapi: an authenticator is required")
	case c.MaxInFlight < 0:
		return fmt.Errorf("httpapi: max in-flight %d is negative", c.MaxInFlight)
	case c.MaxWatches < 0:
		return fmt.Errorf("httpapi: max watches %d is negative", c.MaxWatches)
	case c.MaxWatchConnections < 0:
		return fmt.Errorf("httpapi: max watch connections %d is negative", c.MaxWatchConnections)
	case c.MaxListBytes < 0:
		return fmt.Errorf("httpapi: max list bytes %d is negative", c.MaxListBytes)
	case c.MaxBodyBytes < 0:
		return fmt.Errorf("httpapi: max body bytes %d is negative", c.MaxBodyBytes)
	case c.MaxWorkBytes < 0:
		return fmt.Errorf("httpapi: max work bytes %d is negative", c.MaxWorkBytes)
	case c.QueueWait < 0:
		return fmt.Errorf("httpapi: queue wait %v is negative", c.QueueWait)
	case c.MaxRenderBytes < 0:
		return fmt.Errorf("httpapi: max render bytes %d is negative", c.MaxRenderBytes)
	case c.MaxCacheBytes < 0:
		return fmt.Errorf("httpapi: max cache bytes %d is negative", c.MaxCacheBytes)
	case c.Deadline < 0:
		return fmt.Errorf("httpapi: deadline %v is negative", c.Deadline)
	}
	return nil
}

func (c Config) withDefaults() Config {
	if c.Reauthenticator == nil {
		c.Reauthenticator = c.Authenticator
	}
	if c.Rights == nil {
		c.Rights = rbac.Shipped()
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	if c.Metrics == nil {
		c.Metrics = prometheus.NewRegistry()
	}
	if c.MaxInFlight == 0 {
		c.MaxInFlight = DefaultMaxInFlight
	}
	if c.MaxWatches == 0 {
		c.MaxWatches = DefaultMaxWatches
	}
	if c.MaxWatchConnections == 0 {
		c.MaxWatchConnections = c.MaxWatches
	}
	if c.MaxListBytes == 0 {
		c.MaxListBytes = DefaultMaxListBytes
	}
	if c.MaxBodyBytes == 0 {
		c.MaxBodyBytes = DefaultMaxBodyBytes
	}
	if c.MaxWorkBytes == 0 {
		c.MaxWorkBytes = DefaultMaxWorkBytes
	}
	if c.QueueWait == 0 {
		c.QueueWait = cluster.TimingOf(0).QueueWait
	}
	if c.MaxCacheBytes == 0 {
		c.MaxCacheBytes = DefaultMaxCacheBytes
	}
	if c.Deadline == 0 {
		c.Deadline = DefaultDeadline
	}
	return c
}

// Authenticator finds the user of a request.
type Authenticator interface {
	// Authenticate returns the user. It returns nil if the request has no credentials but needs some, and an error if they are invalid.
	Authenticate(r *http.Request) (*auth.User, error)
}

// Auditor records events of requests. Record must not block.
type Auditor interface {
	Record(e *audit.Event)
}
