package leaseholdtest

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"k8s.io/client-go/rest"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cmd/internal/version"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/controllers"
	"github.com/leasehold/leasehold/httpapi/controllers/coordinated"
	"github.com/leasehold/leasehold/httpapi/controllers/retention"
	"github.com/leasehold/leasehold/httpapi/controllers/termination"
)

// self is the field manager of the server's own writes, and the holder that Depose sets.
const self = "leaseholdtest"

// Start starts an empty server that stops when the test ends, and returns the configuration of a client with all rights.
func Start(t testing.TB) *rest.Config {
	t.Helper()
	return NewServer(t).Config("admin")
}

// Server is a running server with hooks. Its methods are safe for concurrent use.
//
// Each hook is in force when it returns, and until its undo function is called. Hooks may overlap. Calling undo is optional, and a second
// call does nothing. A hook with a bad argument marks the test as failed and changes nothing.
type Server struct {
	t             testing.TB
	ctx           context.Context // ends when the server stops
	url           string
	authority     []byte // PEM
	node          *cluster.Node
	writer        *httpapi.Writer // not subject to faults
	authenticator *auth.Authenticator
	faults        faults
	running       sync.WaitGroup

	mu     sync.Mutex // guards tokens, and orders the start of a request with the end of ctx
	tokens auth.Tokens
}

// NewServer starts an empty server that stops when the test ends.
func NewServer(t testing.TB) *Server {
	t.Helper()
	nodes := clustertest.New(t, 1, clustertest.Options{
		Memory: true,
		Change: func(c *cluster.Config) { c.ElectionTimeout = 50 * time.Millisecond }, // the start waits for one election
	})
	nodes.WaitReady()
	s := &Server{t: t, node: nodes.Node(1), authenticator: auth.New(nil, false), tokens: auth.Tokens{}}
	if err := s.start(); err != nil {
		t.Fatalf("leaseholdtest: failed to start the server: %v", err)
	}
	return s
}

// Config returns a new configuration for the named client, with all rights and no rate limit. The name is the client's user name, and
// selects it in [Server.Hang] and [Server.RefuseRenewals].
func (s *Server) Config(client string) *rest.Config {
	token := rand.Text()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tokens[sha256.Sum256([]byte(token))] = auth.NewUser(client, "", []string{auth.Masters}, nil)
	s.authenticator.SetTokens(maps.Clone(s.tokens))
	return &rest.Config{Host: s.url, BearerToken: token, QPS: -1, TLSClientConfig: rest.TLSClientConfig{CAData: slices.Clone(s.authority)}}
}

func (s *Server) start() error {
	api, err := httpapi.New(httpapi.Config{Authenticator: s.authenticator, Version: version.Number}, barringStore{s.node, &s.faults})
	if err != nil {
		return err
	}
	if s.writer, err = httpapi.NewWriter(s.node, self); err != nil {
		return err
	}
	certificate, authority, err := newCertificate()
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background()) // not the test's context: its cleanups may still send requests
	s.ctx, s.url, s.authority = ctx, "https://"+listener.Addr().String(), authority

	silent := hclog.NewNullLogger()
	server := httpapi.NewHTTPServer(s.counted(s.withFaults(api)), &tls.Config{Certificates: []tls.Certificate{certificate}}, silent)
	server.BaseContext = func(net.Listener) context.Context { return ctx }
	server.WriteTimeout = 0 // Hang has no time limit
	s.running.Go(func() { _ = server.ServeTLS(listener, "", "") })
	s.running.Go(func() {
		controllers.WhileLeading(ctx, s.node,
			termination.New(s.node, s.writer, silent),
			retention.New(s.node, silent),
			coordinated.New(s.node, s.writer, coordinated.NewMetrics(), silent))
	})
	s.t.Cleanup(func() {
		s.mu.Lock()
		cancel()
		s.mu.Unlock()
		_ = server.Close()
		s.running.Wait()
	})
	return nil
}

// counted makes the cleanup wait for requests, which http.Server.Close does not.
func (s *Server) counted(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		if s.ctx.Err() != nil {
			s.mu.Unlock()
			panic(http.ErrAbortHandler)
		}
		s.running.Add(1)
		s.mu.Unlock()
		defer s.running.Done()
		next.ServeHTTP(w, r)
	}
}
