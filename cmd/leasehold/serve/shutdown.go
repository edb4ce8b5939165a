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
	"github.com/leasehold/leasehold/cmd/leasehold/internal/reconnect"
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

// drain reports the node as not ready, which makes balancers choose other nodes. It ends the watches, waits for the rest of ShutdownDelay,
// and shuts the HTTP server and the etcd server down. A second call does nothing.
func drain(store *leavingStore, server *apiServer, stopEtcd func(), config Config, logger hclog.Logger) {
	if !store.leave() {
		return
	}
	delay := time.After(config.ShutdownDelay)
	store.endWatches(reconnect.Period(store.connections()))
	// The other clients leave with their next answer, once a balancer knows not to bring them back, and before it cuts their connections.
	defer time.AfterFunc(2*cluster.TimingOf(config.ElectionTimeout).CheckEvery, func() { server.closing.Store(true) }).Stop()
	<-delay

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
	connections func() int                 // of clients
	leaving     chan struct{}              // closed by leave
	ending      [watchGroups]chan struct{} // closed by endWatches

	mu     sync.Mutex // guards what follows
	left   bool       // leaving is closed
	inner  <-chan struct{}
	merged [watchGroups]chan struct{} // each is nil, or closed once inner or its element of ending is
	merges sync.WaitGroup             // one goroutine for each channel that has been in merged
}

func newLeavingStore(store httpapi.Store, connections func() int) *leavingStore {
	s := &leavingStore{Store: store, connections: connections, leaving: make(chan struct{})}
	for i := range s.ending {
		s.ending[i] = make(chan struct{})
	}
	return s
}

// leave makes the node not ready for good. It returns false if an earlier call has done so. Otherwise endWatches must follow.
func (s *leavingStore) leave() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.left {
		return false
	}
	s.left = true
	close(s.leaving)
	return true
}

// endWatches ends the open watches evenly over a period, because their clients reconnect at once.
func (s *leavingStore) endWatches(period time.Duration) {
	for _, group := range s.ending {
		time.Sleep(period / watchGroups)
		close(group)
	}
	s.merges.Wait() // Serving starts no goroutine after leave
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

// Serving returns a channel that is closed when the node stops being ready, or by endWatches. After leave it is closed already.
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
