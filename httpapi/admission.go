package httpapi

import (
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/internal/share"
)

// An authorized request passes through the concurrency and memory limits (limits.go) in this order:
//
//  1. acquireRequestSlot takes one of the Config.MaxInFlight request slots. A typical Lease renewal needs nothing else.
//  2. A large body reserves memory before it is read (body.go). The write then waits for room within Config.MaxWorkBytes and for a CPU seat (writecost.go).
//  3. A read of a list or a large object takes a CPU seat (a permit for CPU-intensive work) and reserves memory for the response (responsecost.go).
//  4. startSending releases the CPU seat. If the client reads slowly, the request may be aborted to free its memory for other users (throttle.go).
//  5. releaseAll releases everything.

// admission contains a request's reservations in the shared pools (see limits). A share.Ticket is one reservation, and is empty until acquired.
type admission struct {
	limits            *limits
	slot              share.Ticket  // counts the request against Config.MaxInFlight, or a watch against Config.MaxWatches
	smallWriteCPUSeat share.Ticket  // permit to process a small write, needed only if the user has many requests in flight (isHeavyUser)
	extra             *extraTickets // tickets that most requests do not need, such as those for memory; nil until first used
	inFlightCounter   *atomic.Int64 // the in-flight counter that this request has incremented, or nil
	handlerDone       atomic.Bool   // ServeHTTP has returned
	canceledInQueue   bool          // the client canceled the request while it waited for a pool
}

// extraTickets contains the reservations that a typical Lease renewal does not need.
type extraTickets struct {
	headerMemory, bodyMemory, responseMemory share.Ticket // memory for large headers, a large body and a large response
	watchConnection                          share.Ticket // the connection that a watch over HTTP/1.1 occupies
	largeWrite                               share.Ticket // permits decoding and proposing a large object
	multiCommandWrite                        share.Ticket // permits the request to propose several Raft commands
	cpuSeat                                  share.Ticket // permits CPU-intensive work
	largeWriteBytes                          int64        // the size for which largeWrite was acquired
}

// admitConnection asks Config.Admit whether the connection may stay open. If not, the response closes the connection, and a watch request is rejected.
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

// acquireRequestSlot waits until the request is within Config.MaxInFlight or, for a watch, Config.MaxWatches.
//
// Web UI files are exempt. So are health checks, because a busy server must not be restarted as unhealthy. Metrics scrapes have a separate limit,
// because they matter most when the server is busy.
func (q *request) acquireRequestSlot() error {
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
		if q.acquire(l.watches, &q.slot, 1) != nil || q.http.ProtoMajor == 1 && q.acquire(l.watchConnections, &q.extraTickets().watchConnection, 1) != nil {
			return errTooManyWatches
		}
		return nil
	}
	if err := q.acquire(l.slots, &q.slot, 1); err != nil {
		return err
	}
	if q.inFlightCounter = &l.readOnlyInFlight; mutates(q.verb) {
		q.inFlightCounter = &l.mutatingInFlight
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
		q.limits.bodyMemory.Take(q.context(), &q.extraTickets().headerMemory, share.Claim{User: q.fairShareUser(), Weight: int64(size), Until: q.arrived}) == nil
}

// acquire waits until pool grants weight to ticket. It returns errTooManyRequests if the wait times out or the queue is full.
func (q *request) acquire(pool *share.Pool, ticket *share.Ticket, weight int64) error {
	claim := share.Claim{User: q.fairShareUser(), Weight: weight, Until: q.arrived.Add(q.limits.queueWait)}
	if ticket != &q.slot {
		// The request may have used up queueWait in an earlier pool's queue. Allow a short extra wait here, so that it is not rejected at once.
		if minDeadline := time.Now().Add(q.limits.queueWait / 4); minDeadline.After(claim.Until) {
			claim.Until = minDeadline
		}
	}
	// Over HTTP/2, the unread bodies of queued requests can fill the connection's flow-control window and block all other requests on it. So do not
	// queue a write with a large unread body if its user already has a request in the queue. Setting claim.Alone makes the pool reject it instead.
	claim.Alone = q.http.ProtoMajor == 2 && q.isWrite && !q.bodyRead && (q.http.ContentLength < 0 || q.http.ContentLength > share.Small)
	if q.isWrite {
		q.times.beginWait()
		defer q.times.endWait()
	}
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

// isHeavyUser reports whether the user had more than heavyUserThreshold requests in flight when this one started. Watches are counted separately.
func (q *request) isHeavyUser() bool { return q.slot.Rank() > heavyUserThreshold }

func (q *request) extraTickets() *extraTickets {
	if q.extra == nil {
		q.extra = new(extraTickets)
	}
	return q.extra
}

// acquireSeat waits for a CPU seat, which is a permit to do CPU-intensive work, unless the request already has one. The seat is released automatically
// after a quarter of queueWait.
func (q *request) acquireSeat() error {
	cpuSeat := &q.extraTickets().cpuSeat
	if cpuSeat.Held() {
		return nil
	}
	q.releaseSeat()
	if err := q.acquire(q.limits.cpuSeats, cpuSeat, 1); err != nil {
		return err
	}
	cpuSeat.ReleaseAfter(q.limits.queueWait / 4) // so that a slow decode or a blocked SubjectAccessReview does not stall other users
	return nil
}

// releaseSeat releases any CPU seat that the request holds. It must be called before waiting for Raft.
func (q *request) releaseSeat() {
	q.smallWriteCPUSeat.Release()
	if q.extra != nil {
		q.extra.cpuSeat.Release()
	}
}

// startSending is called once the response is encoded. It releases what the request reserved for processing.
//
// The request keeps its slot, memory and connection while it sends the response, but marks them as idle. If the client reads slowly, a pool may then
// abort the request and give them to another user.
func (q *request) startSending() {
	q.smallWriteCPUSeat.Release()
	q.slot.Idle(slowReader{q})
	if tickets := q.extra; tickets != nil {
		tickets.largeWrite.Release()
		tickets.multiCommandWrite.Release()
		tickets.cpuSeat.ReleaseAfter(share.WritingTurn)
		tickets.headerMemory.Idle(slowReader{q})
		tickets.watchConnection.Idle(slowReader{q})
		tickets.bodyMemory.Idle(slowReader{q})
		tickets.responseMemory.Idle(slowReader{q})
	}
}

func (q *request) releaseAll() {
	q.releaseSeat()
	if tickets := q.extra; tickets != nil {
		tickets.responseMemory.Release()
		tickets.multiCommandWrite.Release()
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
