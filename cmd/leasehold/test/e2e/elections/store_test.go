package elections

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/contend"
)

const namespace, name = "ns", "lease"

var resource = coordinationv1.Resource("leases")

// store is one Lease on a server. A Lease without a resourceVersion stands for one that does not exist.
type store struct {
	mu       sync.Mutex // guards what follows, and the fields of each link
	lease    *coordinationv1.Lease
	revision int
	watches  map[chan change]*link
	requests int  // including watches
	full     bool // a write may add no annotation
}

// change is a version, and the time at which a watch delivers it.
type change struct {
	lease *coordinationv1.Lease
	due   time.Time
}

func missing() *coordinationv1.Lease {
	return &coordinationv1.Lease{
		TypeMeta:   metav1.TypeMeta{APIVersion: "coordination.k8s.io/v1", Kind: "Lease"},
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
	}
}

func (s *store) get() *coordinationv1.Lease {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lease.DeepCopy()
}

func (s *store) holder() string { return ptr.Deref(s.get().Spec.HolderIdentity, "") }

func (s *store) put(next *coordinationv1.Lease) (*coordinationv1.Lease, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if next.ResourceVersion != s.lease.ResourceVersion {
		return nil, contend.ErrChanged
	}
	for key := range next.Annotations {
		if _, stored := s.lease.Annotations[key]; s.full && !stored {
			return nil, apierrors.NewForbidden(resource, name, errors.New("exceeded quota"))
		}
	}
	s.revision++
	if next = next.DeepCopy(); next.Spec.AcquireTime != nil { // as on the wire
		next.Spec.AcquireTime.Time = next.Spec.AcquireTime.Truncate(time.Microsecond)
	}
	if next.ResourceVersion == "" {
		next.UID = types.UID(strconv.Itoa(s.revision))
	}
	next.ResourceVersion = strconv.Itoa(s.revision)
	s.publish(next)
	return next.DeepCopy(), nil
}

// edit changes the Lease as a person would.
func (s *store) edit(edit func(*coordinationv1.LeaseSpec)) {
	s.rewrite(func(lease *coordinationv1.Lease) { edit(&lease.Spec) })
}

func (s *store) rewrite(edit func(*coordinationv1.Lease)) {
	next := s.get()
	edit(next)
	if _, err := s.put(next); errors.Is(err, contend.ErrChanged) {
		s.rewrite(edit)
	}
}

// replace does what kubectl replace does with a manifest.
func (s *store) replace(spec coordinationv1.LeaseSpec) {
	s.rewrite(func(lease *coordinationv1.Lease) { lease.Annotations, lease.Spec = nil, spec })
}

func (s *store) fill() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.full = true
}

func (s *store) requested() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests
}

func (l *link) written() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.writes
}

func (s *store) delete() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.publish(missing())
}

func (s *store) publish(next *coordinationv1.Lease) {
	s.lease = next
	for changes, l := range s.watches {
		if !l.way.blind {
			changes <- change{next.DeepCopy(), time.Now().Add(l.way.lag)}
		}
	}
}

// way is the state of a link.
type way struct {
	there, back time.Duration // delays of a request and of its response; a request takes effect even if its sender has given up
	lag         time.Duration // of the watch
	blind       bool          // a watch is forbidden, and one that is open delivers nothing
	closed      bool          // connections are refused
	admission   time.Duration // a further delay of a write, as by a webhook
	retryAfter  int           // if not 0, a write gets 429 with these seconds
}

var (
	healthy = way{there: time.Millisecond, back: time.Millisecond, lag: time.Millisecond}
	blind   = way{there: time.Millisecond, back: time.Millisecond, blind: true}
	silent  = way{there: 1000 * time.Hour, blind: true}
	closed  = way{closed: true, blind: true}
)

// link is one replica's connection to the store.
type link struct {
	*store
	way way

	reads, writes int
}

func (l *link) set(w way) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.way = w
}

func (l *link) Read(ctx context.Context) (*coordinationv1.Lease, error) {
	l.mu.Lock()
	l.reads++
	l.mu.Unlock()
	return l.call(ctx, func() (*coordinationv1.Lease, error) { return l.get(), nil })
}

func (l *link) Write(ctx context.Context, next *coordinationv1.Lease) (*coordinationv1.Lease, error) {
	l.mu.Lock()
	w := l.way
	l.writes++
	l.mu.Unlock()
	if w.retryAfter > 0 {
		return nil, apierrors.NewTooManyRequests("overloaded", w.retryAfter)
	}
	if w.admission > 0 && !sleep(ctx, w.admission) {
		return nil, ctx.Err()
	}
	return l.call(ctx, func() (*coordinationv1.Lease, error) { return l.put(next) })
}

func (l *link) call(ctx context.Context, serve func() (*coordinationv1.Lease, error)) (*coordinationv1.Lease, error) {
	l.mu.Lock()
	w := l.way
	l.requests++
	l.mu.Unlock()
	if w.closed {
		return nil, errors.New("connection refused")
	}
	var lease *coordinationv1.Lease
	responded := make(chan error, 1)
	time.AfterFunc(w.there, func() {
		var err error
		lease, err = serve()
		time.AfterFunc(w.back, func() { responded <- err })
	})
	select {
	case err := <-responded:
		return lease, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// watch passes the current version and each later one to deliver, until ctx ends.
func (l *link) watch(ctx context.Context, deliver func(*coordinationv1.Lease)) {
	changes := make(chan change, 1000)
	l.mu.Lock()
	l.requests++
	if l.watches[changes] = l; l.lease.ResourceVersion != "" && !l.way.blind {
		changes <- change{l.lease.DeepCopy(), time.Now().Add(l.way.lag)}
	}
	l.mu.Unlock()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case next := <-changes:
			if sleep(ctx, time.Until(next.due)) {
				deliver(next.lease)
			}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.watches, changes)
}

// lockServer serves a link to leasehold lock.
type lockServer struct {
	*link
	changes chan *coordinationv1.Lease
}

func (l *link) serveLock(ctx context.Context) contend.Server {
	s := lockServer{l, make(chan *coordinationv1.Lease, 1)}
	go l.watch(ctx, func(lease *coordinationv1.Lease) {
		select {
		case <-s.changes:
		default:
		}
		s.changes <- lease
	})
	return s
}

func (s lockServer) Changes() <-chan *coordinationv1.Lease { return s.changes }

func (lockServer) Addresses() int { return 1 }

func (l *link) config() *rest.Config {
	return &rest.Config{Host: "simulated", Transport: l, Timeout: 5 * time.Second, ContentConfig: rest.ContentConfig{ContentType: "application/json"}}
}

// RoundTrip serves a link to client-go.
func (l *link) RoundTrip(r *http.Request) (*http.Response, error) {
	var lease *coordinationv1.Lease
	var err error
	switch {
	case r.URL.Query().Has("watch"):
		return l.serveWatch(r.Context())
	case r.Method == http.MethodGet:
		lease, err = l.Read(r.Context())
	default:
		if err = json.NewDecoder(r.Body).Decode(&lease); err == nil {
			lease, err = l.Write(r.Context(), lease)
		}
	}
	switch {
	case errors.Is(err, contend.ErrChanged):
		return reject(apierrors.NewConflict(resource, name, err))
	case apierrors.IsForbidden(err), apierrors.IsTooManyRequests(err):
		return reject(err.(*apierrors.StatusError))
	case err != nil:
		return nil, err
	case lease.ResourceVersion == "":
		return reject(apierrors.NewNotFound(resource, name))
	}
	return respond(http.StatusOK, lease)
}

func (l *link) serveWatch(ctx context.Context) (*http.Response, error) {
	l.mu.Lock()
	w := l.way
	l.mu.Unlock()
	switch {
	case w == blind:
		return reject(apierrors.NewForbidden(resource, name, errors.New("no permission")))
	case w.blind:
		return nil, errors.New("connection refused")
	}
	body, stream := io.Pipe()
	go func() {
		defer stream.Close()
		l.watch(ctx, func(lease *coordinationv1.Lease) {
			kind := watch.Modified
			if lease.ResourceVersion == "" {
				kind = watch.Deleted
			}
			lease.TypeMeta = missing().TypeMeta
			_ = json.NewEncoder(stream).Encode(map[string]any{"type": kind, "object": lease}) // fails if the client has left
		})
	}()
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: body}, nil
}

func reject(err *apierrors.StatusError) (*http.Response, error) {
	err.ErrStatus.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
	response, failure := respond(int(err.ErrStatus.Code), err.ErrStatus)
	if seconds, ok := apierrors.SuggestsClientDelay(err); ok {
		response.Header.Set("Retry-After", strconv.Itoa(seconds))
	}
	return response, failure
}

func respond(code int, body any) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	err := json.NewEncoder(w).Encode(body)
	return w.Result(), err
}

// sleep reports whether the time has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
