package httpapi

import (
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/internal/share"
)

// An authorized request passes through the concurrency and memory limits (limits.go) in this order:
//
//  1. acquireSlot takes one of the Config.MaxInFlight slots. A typical Lease renewal needs nothing else.
//  2. A large body reserves memory before it is read (body.go). The write then reserves capacity for its size, and a seat (writecost.go).
//  3. A read of a list or a large object takes a seat and reserves memory for the response (responsecost.go).
//  4. startSending releases what only the computation needed. If the client reads slowly, other users may reclaim the rest (throttle.go).
//  5. releaseAll releases everything.

// admission tracks the capacity that a request holds in each of the shared pools (see limits).
type admission struct {
	limits          *limits
	slot            share.Ticket         // from limits.slots, or limits.watches for a watch
	smallWriteSeat  share.Ticket         // from limits.smallWriteSeats
	large           *largeRequestTickets // allocated on first use; nil for most requests
	inFlightCounter *atomic.Int64        // the counter in limits that this request has incremented, or nil
	handlerDone     atomic.Bool          // ServeHTTP has returned
	canceledInQueue bool                 // the client canceled the request while it waited for a pool
}

type largeRequestTickets struct {
	headerMemory, watchConnection, bodyMemory, largeWrite, repeatedWrite, responseMemory, cpuSeat share.Ticket

	largeWriteBytes int64 // the size for which largeWrite was acquired
}

// admitConnection asks Config.Admit whether the connection may stay open. If not, it marks the connection for closing and rejects a watch.
func (s *server) admitConnection(q *request) error {
	if s.config.Admit == nil || q.isHealthCheck || q.anonymous || s.config.Admit(q.http, q.authenticated.Name) {
		return nil
	}
	q.out.Header()["Connection"] = connectionClose
	if q.verb == "watch" {
		return errTooManyConnections
	}
	return nil
}

// acquireSlot waits for an in-flight slot or a watch slot. UI files and health checks are exempt: a supervisor must not kill a server for
// being busy. Metrics scrapes have a separate limit, because metrics are needed most when the server is busy.
func (q *request) acquireSlot() error {
	l := q.limits
	switch {
	case q.isHealthCheck, q.isUIFile:
		return nil
	case q.isScrape:
		if q.inFlightCounter = &l.scrapes; l.scrapes.Add(1) > maxScrapes {
			return errTooManyRequests
		}
		return nil
	case !q.reserveHeaderMemory():
		return errLargeHeader
	case q.verb == "watch":
		if q.acquire(l.watches, &q.slot, 1) != nil || q.http.ProtoMajor == 1 && q.acquire(l.watchConnections, &q.largeTickets().watchConnection, 1) != nil {
			return errTooManyWatches
		}
		return nil
	}
	if err := q.acquire(l.slots, &q.slot, 1); err != nil {
		return err
	}
	if q.inFlightCounter = &l.readOnly; mutates(q.verb) {
		q.inFlightCounter = &l.mutating
	}
	q.inFlightCounter.Add(1)
	return nil
}

// unchargedHeaderBytes is how many bytes of a request's URI and headers do not count against Config.MaxBodyBytes.
const unchargedHeaderBytes = 16 << 10

// reserveHeaderMemory reserves memory for large headers, and reports whether it succeeded. It does not wait: the headers are already in memory.
func (q *request) reserveHeaderMemory() bool {
	size := len(q.http.RequestURI) - unchargedHeaderBytes
	for name, values := range q.http.Header {
		for _, value := range values {
			size += len(name) + len(value) + 32 // HTTP/2 counts 32 bytes of overhead per header field
		}
	}
	return size <= 0 ||
		q.limits.bodyMemory.Take(q.context(), &q.largeTickets().headerMemory, share.Claim{User: q.fairShareUser(), Weight: int64(size), Until: q.arrived}) == nil
}

// acquire waits until pool grants weight to ticket. It returns errTooManyRequests if the wait times out or the queue is full.
func (q *request) acquire(pool *share.Pool, ticket *share.Ticket, weight int64) error {
	claim := share.Claim{User: q.fairShareUser(), Weight: weight, Until: q.arrived.Add(q.limits.queueWait)}
	if ticket != &q.slot {
		// An earlier pool may have used up queueWait. Allow a minimum wait here, or the time already spent queuing would be wasted.
		if minDeadline := time.Now().Add(q.limits.queueWait / 4); minDeadline.After(claim.Until) {
			claim.Until = minDeadline
		}
	}
	// Unread bodies fill the HTTP/2 connection's flow-control window, which admitted requests need. So a write with a large unread body is
	// rejected immediately if the same user already has a request in the queue.
	claim.Alone = q.http.ProtoMajor == 2 && q.isWrite && !q.bodyRead && (q.http.ContentLength < 0 || q.http.ContentLength > share.Small)
	err := pool.Take(q.context(), ticket, claim)
	q.canceledInQueue = err != nil && q.context().Err() != nil
	return err
}

// fairShareUser returns the user whose fair share the request counts against. As in kube-apiserver, this is the user after impersonation.
func (q *request) fairShareUser() string {
	if q.user == nil {
		return auth.Anonymous
	}
	return q.user.Name
}

// isHeavyUser reports whether the user held more than heavyUserThreshold request slots (or watch slots) when this request got its slot.
func (q *request) isHeavyUser() bool { return q.slot.Rank() > heavyUserThreshold }

func (q *request) largeTickets() *largeRequestTickets {
	if q.large == nil {
		q.large = new(largeRequestTickets)
	}
	return q.large
}

// acquireSeat waits for a seat for CPU-intensive work, unless the request already has one. The seat expires after a quarter of queueWait.
func (q *request) acquireSeat() error {
	seat := &q.largeTickets().cpuSeat
	if seat.Held() {
		return nil
	}
	q.releaseSeat()
	if err := q.acquire(q.limits.cpuSeats, seat, 1); err != nil {
		return err
	}
	seat.ReleaseAfter(q.limits.queueWait / 4) // decoding can take a second, and an access review may block on a remote cluster
	return nil
}

// releaseSeat releases any seat that the request holds. It must be called before waiting for Raft.
func (q *request) releaseSeat() {
	q.smallWriteSeat.Release()
	if q.large != nil {
		q.large.cpuSeat.Release()
	}
}

// startSending is called once the response is encoded. It releases the CPU-related tickets, and lets the pools reclaim the others.
func (q *request) startSending() {
	q.smallWriteSeat.Release()
	q.slot.Idle(slowReader{q})
	if tickets := q.large; tickets != nil {
		tickets.largeWrite.Release()
		tickets.repeatedWrite.Release()
		tickets.cpuSeat.ReleaseAfter(share.WritingTurn)
		tickets.headerMemory.Idle(slowReader{q})
		tickets.watchConnection.Idle(slowReader{q})
		tickets.bodyMemory.Idle(slowReader{q})
		tickets.responseMemory.Idle(slowReader{q})
	}
}

// releaseAll releases all of the request's tickets. It is idempotent.
func (q *request) releaseAll() {
	q.releaseSeat()
	if tickets := q.large; tickets != nil {
		tickets.responseMemory.Release()
		tickets.repeatedWrite.Release()
		tickets.largeWrite.Release()
		tickets.bodyMemory.Release()
		tickets.watchConnection.Release()
		tickets.headerMemory.Release()
	}
	if q.inFlightCounter != nil {
		q.inFlightCounter.Add(-1)
		q.inFlightCounter = nil
	}
	q.slot.Release()
}
