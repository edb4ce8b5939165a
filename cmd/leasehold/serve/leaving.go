package serve

import (
	"sync"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/httpapi"
)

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
