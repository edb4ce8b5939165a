package httpapi

import (
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/internal/share"
)

// The way of a request through the limits, after pipeline.go has authorized it:
//
//  1. enter takes a place. For a renewal that is all.
//  2. A large body waits for memory before it is read (body.go). Then the write pays for its size and takes a seat (writecost.go).
//  3. A list or a large object takes a seat, and memory for its answer (answercost.go).
//  4. sending gives back what computing needed. While the client reads, another user may take over the rest (holdback.go).
//  5. leave gives back everything.

// admission has the parts of the limits that a request holds.
type admission struct {
	limits  *limits
	place   share.Ticket  // of places or of watches
	seat    share.Ticket  // of small
	large   *costlyParts  // nil for most requests
	counted *atomic.Int64 // the counter of limits that includes the request, if any
	over    atomic.Bool   // the handler has returned
	gaveUp  bool          // the client canceled the request while it waited for a pool
}

type costlyParts struct {
	header, socket, body, work, series, answer, seat share.Ticket

	paid int64 // the bytes for which work was taken
}

// admitConnection asks Config.Admit whether the connection may stay open after this request.
func (s *server) admitConnection(q *request) error {
	if s.config.Admit == nil || q.health || q.stranger || s.config.Admit(q.http, q.proven.Name) {
		return nil
	}
	q.out.Header()["Connection"] = closing
	if q.verb == "watch" {
		return errTooManyConnections
	}
	return nil
}

// enter takes a place. Health checks need none: a supervisor would kill a server for being busy. Requests for metrics have a limit of their
// own, since metrics are needed most when the server is busy.
func (q *request) enter() error {
	l := q.limits
	switch {
	case q.health, q.page:
		return nil
	case q.scrape:
		if q.counted = &l.scrapes; l.scrapes.Add(1) > maxScrapes {
			return errTooManyRequests
		}
		return nil
	case !q.affordHeader():
		return errLargeHeader
	case q.verb == "watch":
		if q.take(l.watches, &q.place, 1) != nil || q.http.ProtoMajor == 1 && q.take(l.sockets, &q.costly().socket, 1) != nil {
			return errTooManyWatches
		}
		return nil
	}
	if err := q.take(l.places, &q.place, 1); err != nil {
		return err
	}
	if q.counted = &l.reading; mutates(q.verb) {
		q.counted = &l.mutating
	}
	q.counted.Add(1)
	return nil
}

// freeHeader is how many bytes of a request's target and header need no part of Config.MaxBodyBytes.
const freeHeader = 16 << 10

// affordHeader tells whether there is memory for the header. It has been read already, so it cannot wait.
func (q *request) affordHeader() bool {
	size := len(q.http.RequestURI) - freeHeader
	for name, values := range q.http.Header {
		for _, value := range values {
			size += len(name) + len(value) + 32 // as HTTP/2 counts a field
		}
	}
	return size <= 0 ||
		q.limits.bodies.Take(q.context(), &q.costly().header, share.Claim{User: q.account(), Weight: int64(size), Until: q.arrived}) == nil
}

// take waits for a part of a pool, or returns errTooManyRequests.
func (q *request) take(pool *share.Pool, ticket *share.Ticket, weight int64) error {
	claim := share.Claim{User: q.account(), Weight: weight, Until: q.arrived.Add(q.limits.wait)}
	if ticket != &q.place {
		// The wait for one pool may have used up the time. To refuse at the next would waste that turn.
		if least := time.Now().Add(q.limits.wait / 4); least.After(claim.Until) {
			claim.Until = least
		}
	}
	// An unread body uses up the window of its HTTP/2 connection, which the bodies of admitted requests need.
	claim.Alone = q.http.ProtoMajor == 2 && q.writes && !q.bodyRead && (q.http.ContentLength < 0 || q.http.ContentLength > share.Small)
	err := pool.Take(q.context(), ticket, claim)
	q.gaveUp = err != nil && q.context().Err() != nil
	return err
}

// account returns the user whose share the request takes. As at kube-apiserver, that is the user whose rights count.
func (q *request) account() string {
	if q.user == nil {
		return auth.Anonymous
	}
	return q.user.Name
}

// crowded tells whether the user had many other requests in flight, or watches, when this one came.
func (q *request) crowded() bool { return q.place.Rank() > crowd }

func (q *request) costly() *costlyParts {
	if q.large == nil {
		q.large = new(costlyParts)
	}
	return q.large
}

// sit takes a seat for costly work, unless the request has one.
func (q *request) sit() error {
	seat := &q.costly().seat
	if seat.Held() {
		return nil
	}
	q.rise()
	if err := q.take(q.limits.costly, seat, 1); err != nil {
		return err
	}
	seat.ReleaseAfter(q.limits.wait / 4) // the worst bodies take a second, and a review may wait for another cluster
	return nil
}

// rise gives back the request's seat. It must be called before waiting for the cluster.
func (q *request) rise() {
	q.seat.Release()
	if q.large != nil {
		q.large.seat.Release()
	}
}

// sending says that the answer is encoded, and that only the client's pace decides when the request ends.
func (q *request) sending() {
	q.seat.Release()
	q.place.Idle(slowReader{q})
	if c := q.large; c != nil {
		c.work.Release()
		c.series.Release()
		c.seat.ReleaseAfter(share.WritingTurn)
		c.header.Idle(slowReader{q})
		c.socket.Idle(slowReader{q})
		c.body.Idle(slowReader{q})
		c.answer.Idle(slowReader{q})
	}
}

// leave gives back everything. It may be called twice.
func (q *request) leave() {
	q.rise()
	if c := q.large; c != nil {
		c.answer.Release()
		c.series.Release()
		c.work.Release()
		c.body.Release()
		c.socket.Release()
		c.header.Release()
	}
	if q.counted != nil {
		q.counted.Add(-1)
		q.counted = nil
	}
	q.place.Release()
}
