package serve

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/httpapi"
)

// lastAnswers is how long a stopping server tells clients of HTTP/1.1 to close their connections, before it closes idle ones
// itself. That protocol has no GOAWAY: a write that crosses the server's close fails, and its client cannot know the outcome.
const lastAnswers = 200 * time.Millisecond

// apiServer is the HTTP server of the API port.
type apiServer struct {
	*http.Server
	listener net.Listener
	closing  atomic.Bool
}

func newAPIServer(server *http.Server, listener net.Listener) *apiServer {
	s, handler := &apiServer{Server: server, listener: listener}, server.Handler
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.closing.Load() {
			w.Header().Set("Connection", "close")
		}
		handler.ServeHTTP(w, r)
	})
	return s
}

// shutdown refuses new connections, lets busy clients leave, and waits for the requests in progress until ctx ends.
func (s *apiServer) shutdown(ctx context.Context) error {
	_ = s.listener.Close()
	s.closing.Store(true)
	select {
	case <-time.After(lastAnswers):
	case <-ctx.Done():
	}
	return s.Shutdown(ctx)
}

// drain reports the node as not ready, which ends watches and makes balancers choose other nodes, waits for ShutdownDelay and shuts the
// HTTP server and the etcd server down. A second call does nothing.
func drain(store *leavingStore, server *apiServer, stopEtcd func(), config Config, logger hclog.Logger) {
	if !store.leave() {
		return
	}
	if config.ShutdownDelay > 0 {
		// Clients leave with their next answer, once a balancer knows not to bring them back, and before it cuts their connections.
		defer time.AfterFunc(2*cluster.TimingOf(config.ElectionTimeout).CheckEvery, func() { server.closing.Store(true) }).Stop()
		time.Sleep(config.ShutdownDelay)
	}
	var stopping sync.WaitGroup
	defer stopping.Wait()
	stopping.Go(stopEtcd)
	ctx, cancel := context.WithTimeout(context.Background(), config.ShutdownGrace)
	defer cancel()
	if err := server.shutdown(ctx); err != nil {
		logger.Warn("requests in progress were aborted", "error", err)
		server.Close()
	}
}

// errLeaving makes /readyz say that the node is stopping, so that a balancer lets it finish its requests.
var errLeaving = cluster.ErrClosed

// leavingStore is a node's store that can report that it is not ready while it still answers. That is the first step of a
// graceful stop: it ends watches and makes balancers choose other nodes.
type leavingStore struct {
	httpapi.Store
	leaving chan struct{} // closed by leave

	mu     sync.Mutex // guards what follows
	left   bool       // leaving is closed
	inner  <-chan struct{}
	merged chan struct{}  // closed once inner or leaving is
	merges sync.WaitGroup // one goroutine for each inner that has been seen
}

func newLeavingStore(store httpapi.Store) *leavingStore {
	return &leavingStore{Store: store, leaving: make(chan struct{})}
}

// leave makes the node not ready for good. It returns false if an earlier call has done so.
func (s *leavingStore) leave() bool {
	s.mu.Lock() // merges.Wait must not run while Serving starts a goroutine
	left := s.left
	if !left {
		s.left = true
		close(s.leaving)
	}
	s.mu.Unlock()
	s.merges.Wait()
	return !left
}

// Ready returns errLeaving after leave.
func (s *leavingStore) Ready() error {
	select {
	case <-s.leaving:
		return errLeaving
	default:
		return s.Store.Ready()
	}
}

// Serving returns a channel that is closed when the node stops being ready or leaves.
func (s *leavingStore) Serving() <-chan struct{} {
	inner := s.Store.Serving()
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.leaving:
		return s.leaving
	default:
	}
	if inner == s.inner {
		return s.merged
	}
	merged := make(chan struct{})
	s.inner, s.merged = inner, merged
	s.merges.Go(func() {
		defer close(merged)
		select {
		case <-inner:
		case <-s.leaving:
		}
	})
	return merged
}
