package etcd

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"github.com/leasehold/leasehold/httpapi/auth"
)

const (
	// maxRequest is above what etcd's client sends (2 MiB), so that a large value gets etcd's error and not gRPC's.
	maxRequest = 4 << 20
	// minPingInterval is etcd's. With gRPC's default of five minutes, kube-apiserver's pings would end its connections.
	minPingInterval = 5 * time.Second
	// window is the fixed size of HTTP/2's flow-control windows. gRPC would otherwise estimate it, by a ping for most requests.
	window = 4 << 20
	// connectTimeout bounds the handshakes of a connection.
	connectTimeout = 10 * time.Second
	// callWorkers goroutines serve calls and keep their grown stacks. Further calls get a new goroutine each.
	callWorkers = 128
)

// Config configures a Server. Zero values take the defaults.
type Config struct {
	// TLS must require and verify client certificates. Nil serves plain text to every client, for tests.
	TLS *tls.Config
	// Authorities and Revocations have the contracts of those in auth.Authenticator. An open connection is closed once they no longer
	// accept its certificate. If Authorities is nil, only the handshake verifies it.
	Authorities func() *x509.CertPool
	Revocations func() auth.Revocations
	// HandshakeFailed is told of each TLS handshake that fails, from many goroutines. It may be nil.
	HandshakeFailed func(from net.Addr, err error)
	// Connecting is called when a client in ClientNames has completed its TLS handshake, and before it can use the connection. An error
	// closes the connection. It may be nil.
	Connecting func(context.Context) error
	// ClientNames are the common names of the certificates that may call. Each may read and write all objects.
	ClientNames []string
	// Unlisted is told the common name of each client whose call is rejected for ClientNames, from many goroutines. It may be nil.
	Unlisted func(name string)
	// Prefix is kube-apiserver's --etcd-prefix. Default DefaultPrefix.
	Prefix string
	// MaxInFlight bounds the calls in progress, and apart from them the open streams. Default 2000.
	MaxInFlight int
	// MaxBodyBytes bounds the values above 4 KiB of the transactions in progress, in bytes. Default 32 MiB.
	MaxBodyBytes int64
	// Logger is told which kind of calls is held back. Nil logs nothing.
	Logger hclog.Logger
	// ProgressInterval is the time between two progress notifications to a watch that asked for them. Default 5 s.
	ProgressInterval time.Duration
	// ElectionTimeout is the node's. See cluster.TimingOf.
	ElectionTimeout time.Duration
	// Leaving, once it is closed, sends the present clients away as from a node that is not ready. Calls and new connections are
	// served until Shutdown.
	Leaving <-chan struct{}
	// Tracer makes the spans of unary calls. Nil makes none.
	Tracer trace.Tracer
	// Main is the etcd to which the port relays during a move, nil for none.
	Main *Main
	// Opaque stores any value under any key as it comes, where the HTTP API does not see it. It is for tests alone.
	Opaque bool
}

// Server is the etcd port of one node. It is a prometheus.Collector.
type Server struct {
	*metrics
	config Config
	node   Node
	limits *limits

	mu                sync.Mutex      // orders stop and the first running.Add
	running           sync.WaitGroup  // Serve and its goroutines
	stopping, aborted context.Context // end when Shutdown begins, and when it waits no longer
	stop, abort       context.CancelFunc

	streams atomic.Int64 // in progress
	caches  atomic.Int64 // see WatchCaches
}

// New returns a Server for a node. The caller must call Shutdown.
func New(config Config, node Node) *Server {
	config.MaxInFlight = cmp.Or(config.MaxInFlight, 2000)
	config.MaxBodyBytes = cmp.Or(config.MaxBodyBytes, 32<<20)
	if config.Logger == nil {
		config.Logger = hclog.NewNullLogger()
	}
	limits := newLimits(&config)
	s := &Server{metrics: newMetrics(limits.report), config: config, node: node, limits: limits}
	s.stopping, s.stop = context.WithCancel(context.Background())
	s.aborted, s.abort = context.WithCancel(context.Background())
	return s
}

// newGRPC returns a gRPC server whose watches end when stopping is closed.
func (s *Server) newGRPC(stopping <-chan struct{}) *grpc.Server {
	config, node := s.config, s.node
	options := []grpc.ServerOption{
		grpc.UnaryInterceptor(s.interceptCall),
		grpc.StreamInterceptor(s.interceptStream),
		grpc.MaxRecvMsgSize(maxRequest),
		grpc.ForceServerCodecV2(newCodec()),
		grpc.ConnectionTimeout(connectTimeout),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minPingInterval, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: time.Minute}), // finds clients that are gone
		grpc.StaticStreamWindowSize(window),
		grpc.StaticConnWindowSize(window),
		grpc.NumStreamWorkers(callWorkers),
	}
	if config.TLS != nil {
		options = append(options, grpc.Creds(observedTLS{credentials.NewTLS(config.TLS), s}))
	}
	keys := NewKeyspace(config.Prefix)
	if config.Opaque {
		keys = opaqueKeyspace()
	}
	server := grpc.NewServer(options...)
	calls := &router{main: config.Main, kvService: &kvService{node: node, keys: keys, limits: s.limits}, watches: &watchService{
		node: node, keys: keys, open: s.watches, caches: &s.caches, stopping: stopping,
		progressInterval: cmp.Or(config.ProgressInterval, 5*time.Second),
	}}
	pb.RegisterKVServer(server, calls)
	pb.RegisterWatchServer(server, calls)
	pb.RegisterMaintenanceServer(server, &maintenanceService{node: node})
	registerUnserved(server)
	return server
}

func (s *Server) interceptCall(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (response any, err error) {
	started := time.Now()
	var c call
	defer c.leave()
	if err = s.admit(ctx); err == nil {
		err = s.limits.enter(ctx, &c, request, started)
	}
	if err == nil {
		response, err = s.traceCall(ctx, request, info.FullMethod, handle)
	}
	err = explainUnserved(info.FullMethod, etcdError(err))
	s.countCall(info.FullMethod, err, time.Since(started))
	return response, err
}

func (s *Server) interceptStream(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) (err error) {
	defer s.streams.Add(-1)
	open := s.streams.Add(1)
	if err = s.admit(stream.Context()); err == nil && open > int64(s.config.MaxInFlight) {
		err = errHeldBack
	}
	if err == nil {
		err = handle(service, stream)
	}
	err = explainUnserved(info.FullMethod, etcdError(err))
	s.count(info.FullMethod, err)
	return err
}
