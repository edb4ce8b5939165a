package serve

import (
	"context"
	"math/rand/v2"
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
	drained  atomic.Bool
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

// drain waits for ShutdownDelay, and shuts the HTTP server and the etcd server down. The store must have left. A second call does nothing.
func drain(server *apiServer, stopEtcd func(), config Config, logger hclog.Logger) {
	if server.drained.Swap(true) {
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

// watchGroups is in how many steps a stopping node ends its watches.
const watchGroups = 100

// leavingStore is a node's store that can report that it is not ready while it still answers. That is the first step of a
// graceful stop: it makes balancers choose other nodes.
type leavingStore struct {
	httpapi.Store
	leaving chan struct{}              // closed by leave
	ending  [watchGroups]chan struct{} // closed by leave, one after another

	mu     sync.Mutex // guards what follows
	left   bool       // leaving is closed
	inner  <-chan struct{}
	merged [watchGroups]chan struct{} // each is nil, or closed once inner or its element of ending is
	merges sync.WaitGroup             // one goroutine for each channel that has been in merged
}

func newLeavingStore(store httpapi.Store) *leavingStore {
	s := &leavingStore{Store: store, leaving: make(chan struct{})}
	for i := range s.ending {
		s.ending[i] = make(chan struct{})
	}
	return s
}

// leave makes the node not ready for good, and ends the open watches evenly over a period, because their clients reconnect at once. It
// ends the rest when awaitAlone returns, which must happen when its context ends. A second call does nothing.
func (s *leavingStore) leave(period time.Duration, awaitAlone func(context.Context)) {
	s.mu.Lock() // merges.Wait must not run while Serving starts a goroutine
	if s.left {
		s.mu.Unlock()
		return
	}
	s.left = true
	close(s.leaving)
	s.mu.Unlock()
	ctx, hurry := context.WithTimeout(context.Background(), period)
	defer hurry()
	if period > 0 {
		s.merges.Go(func() {
			awaitAlone(ctx)
			hurry()
		})
	}
	for _, group := range s.ending {
		select {
		case <-time.After(period / watchGroups):
		case <-ctx.Done():
		}
		close(group)
	}
	hurry()
	s.merges.Wait()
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

// Serving returns a channel that is closed when the node stops being ready, or by leave.
func (s *leavingStore) Serving() <-chan struct{} {
	inner := s.Store.Serving()
	select {
	case <-inner:
		return inner
	default:
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.left {
		return s.leaving
	}
	if inner != s.inner {
		s.inner, s.merged = inner, [watchGroups]chan struct{}{}
	}
	group := rand.N(watchGroups)
	if s.merged[group] == nil {
		merged := make(chan struct{})
		s.merged[group] = merged
		s.merges.Go(func() {
			defer close(merged)
			select {
			case <-inner:
			case <-s.ending[group]:
			}
		})
	}
	return s.merged[group]
}
