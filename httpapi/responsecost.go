package httpapi

import (
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/share"
)

const (
	// A response with an estimated size of at most maxSmallResponse bytes is cheap. It needs no CPU seat (a turn to do CPU-intensive work), and does not count
	// against Config.MaxListBytes, the total memory for all responses.
	maxSmallResponse = 32 << 10
	// maxUnthrottledScan is the number of objects that a list may scan without a CPU seat.
	maxUnthrottledScan = 16
)

// estimateMemory returns roughly how many bytes of memory a response with these objects needs in the common formats.
func estimateMemory(objects ...*fsm.Object) (bytes int64) {
	for _, object := range objects {
		bytes += 256 + 3*int64(len(object.Data))
	}
	return bytes
}

// estimateMemory returns roughly how many bytes of memory a response with these objects needs in this format. YAML, for example, needs more than JSON.
func (f responseFormat) estimateMemory(objects ...*fsm.Object) int64 {
	return estimateMemory(objects...) * max(1, f.memoryPerJSONByte()/3)
}

// reserveForResponse waits for memory and a CPU seat for a response of the estimated size. A small response needs neither.
func (q *request) reserveForResponse(bytes int64) error {
	if bytes <= maxSmallResponse {
		return nil
	}
	if memory := &q.extraTickets().responseMemory; !memory.Held() {
		q.releaseSeat()
		if err := q.acquire(q.limits.responseMemory, memory, bytes); err != nil {
			return err
		}
	}
	return q.acquireSeat()
}

// reserveForList calls find to get a list's objects, and reserves memory and a CPU seat for the response. find scans up to maxScanned objects.
// If reserveForList has to wait for memory, it discards the result and calls find again afterwards, so that queued requests use little memory.
func (q *request) reserveForList(maxScanned int, find func() []*fsm.Object) ([]*fsm.Object, error) {
	if maxScanned > maxUnthrottledScan || len(q.http.URL.RawQuery) > share.Small {
		if err := q.acquireSeat(); err != nil {
			return nil, err
		}
	}
	objects := q.withCPUSeatHeld(find)
	bytes := q.format.estimateMemory(objects...)
	if bytes <= maxSmallResponse || q.limits.responseMemory.Try(&q.extraTickets().responseMemory, share.Claim{User: q.fairShareUser(), Weight: bytes}) {
		return objects, q.reserveForResponse(bytes)
	}
	if err := q.reserveForResponse(bytes); err != nil {
		return nil, err
	}
	return q.withCPUSeatHeld(find), nil
}

// withCPUSeatHeld runs find, which must not block. It postpones the automatic release of the request's CPU seat while find runs.
func (q *request) withCPUSeatHeld(find func() []*fsm.Object) []*fsm.Object {
	if tickets := q.extra; tickets != nil {
		tickets.cpuSeat.ReleaseAfter(requestTimeout)
		defer tickets.cpuSeat.ReleaseAfter(q.limits.queueWait / 4)
	}
	return find()
}
