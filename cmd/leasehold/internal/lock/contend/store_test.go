package contend

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
)

// store is one Lease on a server in simulated time.
type store struct {
	began time.Time

	mu       sync.Mutex // guards what follows, and the fields of each link
	lease    *coordinationv1.Lease
	revision int
	links    []*link
}

func newStore() *store { return &store{began: time.Now(), lease: &coordinationv1.Lease{}} }

func (s *store) now() time.Duration { return time.Since(s.began) }

func (s *store) get() *coordinationv1.Lease {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lease.DeepCopy()
}

func (s *store) put(next *coordinationv1.Lease) (*coordinationv1.Lease, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if next.ResourceVersion != s.lease.ResourceVersion {
		return nil, ErrChanged
	}
	s.revision++
	next = next.DeepCopy()
	next.ResourceVersion = strconv.Itoa(s.revision)
	s.publish(next)
	return next.DeepCopy(), nil
}

// edit changes the Lease as a person would.
func (s *store) edit(change func(*coordinationv1.Lease)) {
	next := s.get()
	change(next)
	if _, err := s.put(next); err != nil {
		s.edit(change)
	}
}

func (s *store) delete() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.publish(&coordinationv1.Lease{})
}

func (s *store) publish(next *coordinationv1.Lease) {
	s.lease = next
	for _, l := range s.links {
		if l.way.blind {
			continue
		}
		time.AfterFunc(l.way.lag+time.Duration(s.revision), func() { // the nanoseconds keep the order
			s.mu.Lock()
			defer s.mu.Unlock()
			select {
			case <-l.changes:
			default:
			}
			l.changes <- next.DeepCopy()
		})
	}
}

// way is the state of a link.
type way struct {
	there, back time.Duration // delays of a request and of its answer; a request takes effect even if its sender has given up
	lag         time.Duration // of the watch
	blind       bool          // no watch
	refusal     error
}

var (
	sound  = way{there: time.Millisecond, back: time.Millisecond, lag: time.Millisecond}
	blind  = way{there: time.Millisecond, back: time.Millisecond, blind: true}
	silent = way{there: 1000 * time.Hour, blind: true}
	closed = way{refusal: errors.New("connection refused"), blind: true}
)

// link is one contender's Server.
type link struct {
	*store
	way     way
	changes chan *coordinationv1.Lease
}

func (s *store) link(w way) *link {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &link{s, w, make(chan *coordinationv1.Lease, 1)}
	s.links = append(s.links, l)
	return l
}

func (l *link) set(w way) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.way = w
}

func (l *link) Read(ctx context.Context) (*coordinationv1.Lease, error) {
	return l.call(ctx, func() (*coordinationv1.Lease, error) { return l.get(), nil })
}

func (l *link) Write(ctx context.Context, next *coordinationv1.Lease) (*coordinationv1.Lease, error) {
	return l.call(ctx, func() (*coordinationv1.Lease, error) { return l.put(next) })
}

func (l *link) Changes() <-chan *coordinationv1.Lease { return l.changes }

func (l *link) Addresses() int { return 3 }

func (l *link) call(ctx context.Context, serve func() (*coordinationv1.Lease, error)) (*coordinationv1.Lease, error) {
	l.mu.Lock()
	w := l.way
	l.mu.Unlock()
	if w.refusal != nil {
		return nil, w.refusal
	}
	type answer struct {
		lease *coordinationv1.Lease
		err   error
	}
	answered := make(chan answer, 1)
	time.AfterFunc(w.there, func() {
		lease, err := serve()
		time.AfterFunc(w.back, func() { answered <- answer{lease, err} })
	})
	select {
	case a := <-answered:
		return a.lease, a.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *store) contender(identity string, w way) (*Contender, *link) {
	l := s.link(w)
	return &Contender{Server: l, Identity: identity, Duration: 15 * time.Second, Now: s.now, Tell: ignore, Warn: ignore}, l
}

func ignore(string, ...any) {}
