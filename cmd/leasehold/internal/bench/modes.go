package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"
)

func newWorkload(spec Spec, clients []*client) workload {
	b := base{spec: spec, clients: clients, encoding: jsonEncoding{}, scratch: make([]scratch, spec.Workers)}
	if spec.Protobuf {
		b.encoding = protobufEncoding{}
	}
	switch spec.Mode {
	case "echo":
		return &echo{base: b}
	case "renew":
		return &renew{rotation{leases: leases{base: b, namespace: "bench-" + strconv.Itoa(spec.Leases)}}}
	case "get":
		return &get{rotation{leases: leases{base: b, namespace: "bench-" + strconv.Itoa(spec.Leases)}}}
	case "list":
		return &list{leases: leases{base: b, namespace: "bench-" + strconv.Itoa(spec.Leases)}}
	case "watch":
		return &watch{renew: renew{rotation{leases: leases{base: b, namespace: "bench-watch-" + strconv.Itoa(spec.Leases)}}}}
	default:
		return &create{base: b}
	}
}

// base holds the parts that all modes share.
type base struct {
	spec     Spec
	clients  []*client
	encoding encoding
	scratch  []scratch // one for each worker
}

// scratch is memory that a worker reuses for each operation.
type scratch struct {
	body  []byte
	reply bytes.Buffer
	turn  int
	_     [64]byte
}

// next returns the index of the worker's next Lease. No other worker gets that index.
func (s *scratch) next(worker int, spec Spec) int {
	i := worker + s.turn*spec.Workers
	if i >= spec.Leases {
		i, s.turn = worker, 0
	}
	s.turn++
	return i
}

func (b *base) client(worker int) *client { return b.clients[worker%len(b.clients)] }

func (b *base) finish(context.Context) (*histogram, error) { return nil, nil }

// call prepares a worker's call in the measured encoding.
func (b *base) call(worker int, method, path string) *call {
	contentType := ""
	if method == http.MethodPut || method == http.MethodPost {
		contentType = b.encoding.contentType()
	}
	return b.client(worker).prepare(method, path, contentType, b.encoding.contentType())
}

// echo sends what a renewal would send to a server that sends it back.
type echo struct {
	base
	calls []*call
}

func (e *echo) prepare(context.Context) error {
	for worker := range e.spec.Workers {
		e.calls = append(e.calls, e.call(worker, http.MethodPut, (&leaseState{namespace: "bench", name: leaseName(worker)}).path()))
	}
	return nil
}

func (e *echo) operate(ctx context.Context, worker int, intended time.Time) error {
	s := &e.scratch[worker]
	state := leaseState{namespace: "bench", name: leaseName(worker), version: "1000000"}
	s.body = e.encoding.lease(s.body[:0], &state, intended)
	if err := e.calls[worker].send(ctx, s.body, &s.reply); err != nil {
		return err
	}
	_, err := e.encoding.version(s.reply.Bytes())
	return err
}

// rotation is Leases that n workers use in turn: each worker has every n-th of them for itself.
type rotation struct {
	leases
	calls []*call // of the collection, one for each client
}

func (r *rotation) prepareCalls(ctx context.Context, method string) error {
	if err := r.leases.prepare(ctx); err != nil {
		return err
	}
	for i := range r.clients {
		r.calls = append(r.calls, r.call(i, method, collectionPath(r.namespace)))
	}
	return nil
}

// next returns the next Lease for a worker, and the call for it.
func (r *rotation) next(worker int) (*leaseState, *call) {
	i := r.scratch[worker].next(worker, r.spec)
	return &r.states[i], r.calls[i%len(r.calls)].named(r.states[i].name)
}

// renew puts a new renewTime into each Lease in turn. A worker is the only writer of its Leases.
type renew struct{ rotation }

func (r *renew) prepare(ctx context.Context) error { return r.prepareCalls(ctx, http.MethodPut) }

func (r *renew) operate(ctx context.Context, worker int, intended time.Time) error {
	s := &r.scratch[worker]
	state, put := r.next(worker)
	s.body = r.encoding.lease(s.body[:0], state, intended)
	err := put.send(ctx, s.body, &s.reply)
	var status *statusError
	if errors.As(err, &status) && status.code == http.StatusConflict {
		// An earlier attempt with an unknown outcome has succeeded. Read the Lease, as a holder would; the conflict counts as an error.
		return errors.Join(err, r.reread(ctx, worker, state))
	}
	if err != nil {
		return err
	}
	state.version, err = r.encoding.version(s.reply.Bytes())
	return err
}

func (r *renew) reread(ctx context.Context, worker int, state *leaseState) error {
	s := &r.scratch[worker]
	err := r.call(worker, http.MethodGet, state.path()).send(ctx, nil, &s.reply)
	if err != nil {
		return err
	}
	state.version, err = r.encoding.version(s.reply.Bytes())
	return err
}

// get reads each Lease in turn.
type get struct{ rotation }

func (g *get) prepare(ctx context.Context) error { return g.prepareCalls(ctx, http.MethodGet) }

func (g *get) operate(ctx context.Context, worker int, _ time.Time) error {
	_, read := g.next(worker)
	return read.send(ctx, nil, &g.scratch[worker].reply)
}

// list reads all Leases at once.
type list struct {
	leases
	calls []*call
}

func (l *list) prepare(ctx context.Context) error {
	if err := l.leases.prepare(ctx); err != nil {
		return err
	}
	for worker := range l.spec.Workers {
		l.calls = append(l.calls, l.call(worker, http.MethodGet, collectionPath(l.namespace)))
	}
	return nil
}

func (l *list) operate(ctx context.Context, worker int, _ time.Time) error {
	return l.calls[worker].send(ctx, nil, &l.scratch[worker].reply)
}

// create makes Leases under new names, and removes them at the end.
type create struct {
	base
	namespace string
	calls     []*call
	next      atomic.Int64
}

func (c *create) prepare(context.Context) error {
	c.namespace = "bench-create-" + strconv.FormatInt(time.Now().UnixNano(), 36)
	for worker := range c.spec.Workers {
		c.calls = append(c.calls, c.call(worker, http.MethodPost, collectionPath(c.namespace)))
	}
	return nil
}

func (c *create) operate(ctx context.Context, worker int, intended time.Time) error {
	s := &c.scratch[worker]
	state := leaseState{namespace: c.namespace, name: leaseName(int(c.next.Add(1)))}
	s.body = c.encoding.lease(s.body[:0], &state, intended)
	return c.calls[worker].send(ctx, s.body, &s.reply)
}

// finish deletes the Leases that were created. One request may time out before it has deleted a large collection. finish then repeats
// it, for as long as each request deletes something.
func (c *create) finish(ctx context.Context) (*histogram, error) {
	remove := c.client(0).prepare(http.MethodDelete, collectionPath(c.namespace), "", "application/json")
	var reply bytes.Buffer
	last := -1
	for {
		failure := remove.send(ctx, nil, &reply)
		if failure == nil {
			return nil, nil
		}
		left, err := c.client(0).versions(ctx, c.namespace)
		if err != nil || len(left) == 0 {
			return nil, err
		}
		if len(left) == last {
			return nil, fmt.Errorf("failed to delete the created Leases: %w", failure)
		}
		last = len(left)
	}
}
