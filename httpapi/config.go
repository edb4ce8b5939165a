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
	"github.com/leasehold/leasehold/cluster/changefeed"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/httpapi/audit"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
	"github.com/leasehold/leasehold/httpapi/discovery"
)

// Config configures the handler that New returns.
type Config struct {
	// Authenticator identifies the user of a request. Required.
	Authenticator Authenticator

	// Reauthenticator re-authenticates open watches and streams, about twice a minute. If it is nil, Authenticator is used. Set it if Authenticator
	// keeps request statistics, which these checks would distort.
	Reauthenticator Authenticator

	// Audit records an event for each request except health checks, and an additional event when a watch starts. Nil disables auditing.
	Audit Auditor

	// AuditOmitsRenewals omits from the audit log successful writes that change only the renewTime of a Lease that has a holder.
	AuditOmitsRenewals bool

	// Rights is the authorizer. Nil means the built-in roles: system:masters may do everything, and all other users may only use discovery
	// and the self-subject reviews.
	Rights auth.Rights

	// GarbageCollected reports whether a Kubernetes cluster's garbage collector manages the Leases and LeaseCandidates. Nil means false.
	//
	// Only that collector removes the finalizers "orphan" and "foregroundDeletion". If GarbageCollected is true, these finalizers always delay a
	// deletion. If it is false, they do so only for requests that kube-apiserver has forwarded.
	GarbageCollected func() bool

	// Logger receives the state changes that matter to an operator. Requests are logged at Debug. Nil disables logging.
	Logger hclog.Logger

	// Version is the version of this program. /version returns it together with the Kubernetes version.
	Version string

	// Documents contains prebuilt discovery and OpenAPI documents, so that handlers in one process can share them. Build them by calling discovery.New
	// with Version and discovery.Served. If Documents is nil or CBOR is set, New builds the documents itself, which takes a few milliseconds.
	Documents discovery.Documents

	// Metrics is the registry for the handler's metrics; /metrics serves all of it. Nil means a new registry.
	Metrics *prometheus.Registry

	// CountLeases returns, by namespace, the number of stored Leases and of held Leases that have expired (see lease.End). The handler calls it for each
	// metrics scrape and does not modify the maps. If it is nil, each scrape decodes all Leases, so set it if you already compute these counts.
	CountLeases func() (stored, expired map[string]int)

	// Tracer creates the spans of requests for stored objects. Nil disables tracing.
	Tracer trace.Tracer

	// Dispatcher notifies watches of changes to the store. All servers of a node should share one. If it is
	// nil, New creates one.
	Dispatcher *changefeed.Dispatcher

	// Extra contains the endpoints that are not part of the Kubernetes API, by path. Users need permission for the non-resource URL.
	Extra map[string]Extra

	// Guest reports whether Leasehold stores the Leases of a Kubernetes cluster. If so, requests to delete a namespace are forbidden: that cluster
	// owns the namespaces, and its clients may still hold the Leases in them. Nil means false.
	Guest func() bool

	// Electing reports whether a Raft election is in progress. Nil means false.
	//
	// A node that is not ready normally sends its clients to other nodes. During an election those could not serve them either, so it instead lets
	// requests wait until their deadline, keeps its connections open, and sets ElectionHeader.
	Electing func() bool

	// Admit is called for each authenticated request except health checks. It reports whether the request's connection may stay open. If
	// not, the response closes the connection, and a watch gets 429. Nil admits all.
	Admit func(r *http.Request, user string) bool

	// Responded is called after each request for Leases except dry runs, from many goroutines. It may be nil.
	Responded func(LeaseResponse)

	// QueueWait is how long a request queues for one of the limits below before it gets 429. It is capped at half of Deadline. 0 means the
	// default from cluster.TimingOf.
	QueueWait time.Duration

	// MaxInFlight limits concurrent requests, not counting watches. As many requests again may wait in the queue. The same number also limits how many
	// 429 responses are delayed at once to slow down retries. 0 means DefaultMaxInFlight.
	MaxInFlight int

	// MaxWatches limits the number of open watches. 0 means DefaultMaxWatches.
	MaxWatches int

	// MaxWatchConnections limits the open watches over HTTP/1.1, each of which needs its own connection. 0 means MaxWatches.
	MaxWatchConnections int

	// MaxListBytes limits the estimated memory, in bytes, of all lists, large objects and large watch events that are being sent at one time. It is not
	// a limit per list: a single list that exceeds it can still be sent. 0 means DefaultMaxListBytes.
	MaxListBytes int64

	// MaxBodyBytes limits the total memory, in bytes, for the large bodies and headers of all requests. It is not a limit per request. A body is large
	// above 4 KiB, and headers above 16 KiB. 0 means DefaultMaxBodyBytes.
	MaxBodyBytes int64

	// MaxWorkBytes limits the total size of all large request bodies that are being decoded or proposed at once. The limit is low, because decoding
	// 512 KiB can take 150 MB of memory. 0 means DefaultMaxWorkBytes.
	//
	// A single body may exceed the limit. Users who have few large writes in progress may exceed it by 25%, so that they need not wait for other
	// users.
	MaxWorkBytes int64

	// MaxRenderBytes limits the memory for rendering one list in any encoding except protobuf, in bytes. A larger list fails with an error
	// that asks the client to paginate. 0 means no limit.
	MaxRenderBytes int64

	// MaxCacheBytes limits the cache of objects rendered as JSON, in bytes. 0 means DefaultMaxCacheBytes.
	MaxCacheBytes int64

	// ShardedListAndWatch enables the parameter shardSelector (KEP-5866) for lists, watches and deletions of collections. Otherwise the
	// parameter is ignored, whatever its value.
	ShardedListAndWatch bool

	// CBOR enables CBOR for request bodies, responses and watches, like kube-apiserver's feature gate CBORServingAndStorage. It does not
	// change how objects are stored.
	CBOR bool

	// LenientMicroTime lets clients write acquireTime, renewTime and pingTime with zero to nine fractional digits. Stored and returned
	// times always have six.
	LenientMicroTime bool

	// Deadline limits the duration of a write, counted from the arrival of the request. After it the client gets 504, which means that the
	// outcome is unknown. 0 means DefaultDeadline.
	Deadline time.Duration
}

// Defaults of Config.
const (
	DefaultMaxInFlight   = 2000
	DefaultMaxWatches    = 20000
	DefaultMaxListBytes  = 512 << 20 // total for all large responses being sent, not a limit per list
	DefaultMaxBodyBytes  = 32 << 20  // total for all large request bodies in memory, not a limit per request
	DefaultMaxWorkBytes  = 1 << 20   // total for all large request bodies being decoded or proposed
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

// Authenticator identifies the user of a request.
type Authenticator interface {
	// Authenticate returns the request's user, or an error if the credentials are invalid. It returns nil, nil if required credentials are missing.
	Authenticate(r *http.Request) (*auth.User, error)
}

// Auditor records audit events. Record must not block.
type Auditor interface {
	Record(e *audit.Event)
}
