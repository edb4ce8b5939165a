package httpapi

import (
	"context"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/share"
)

const (
	// maxUnthrottledItems is how many objects or changes a watch may process after it wakes up before it must wait for a CPU seat.
	maxUnthrottledItems = 1024
	// A CPU seat is a turn to use the CPU. watchSeatsPerCPU is how many seats watches share per CPU. It is above 1 because a watch often waits for I/O.
	watchSeatsPerCPU = 4
	// largeEventCPUSeats is how many CPU seats a watch must hold to encode a large event. It is 1.5 times watchSeatsPerCPU, so that on a large host
	// such watches together use about two thirds of the CPUs.
	largeEventCPUSeats = 6
)

// watchThrottle limits how many watches use the CPU at once. One change can wake thousands of watches, which would delay Lease renewals in Go's scheduler.
// Waiting for a CPU seat has no timeout, but a watch gets 410 if its next change is compacted while it waits.
type watchThrottle struct {
	request        *request
	ctx            context.Context // canceled when the watch terminates
	processedItems int             // objects and changes processed since the last reset
	cpuSeat        share.Ticket
	memory         share.Ticket // reserved for one large frame
}

// beforeItem must be called for each object or change that the watch processes. It waits for a CPU seat if the watch needs one.
func (t *watchThrottle) beforeItem() error {
	q := t.request
	if t.processedItems++; t.cpuSeat.Held() || t.processedItems <= maxUnthrottledItems && !q.isHeavyUser() && len(q.http.URL.RawQuery) <= share.Small {
		return nil
	}
	return t.acquireSeats(1)
}

// acquireSeats releases the CPU seats that the watch holds, and waits for cpuSeats new ones. These are released automatically after a few milliseconds.
func (t *watchThrottle) acquireSeats(cpuSeats int64) error {
	t.cpuSeat.Release()
	if err := t.request.limits.watchCPUSeats.Take(t.ctx, &t.cpuSeat, share.Claim{User: t.request.fairShareUser(), Weight: cpuSeats}); err != nil {
		return err
	}
	t.cpuSeat.ReleaseAfter(share.WritingTurn)
	return nil
}

// requireCPUSeat makes the next call of beforeItem wait for a CPU seat. A watch calls it after it has sent a full buffer to the client.
func (t *watchThrottle) requireCPUSeat() { t.processedItems = maxUnthrottledItems }

// reserveForFrame waits for the CPU seats and the memory to encode a large object. The caller releases t.memory once the frame is written.
func (t *watchThrottle) reserveForFrame(object *fsm.Object) error {
	if t.cpuSeat.Weight() < largeEventCPUSeats {
		if err := t.acquireSeats(largeEventCPUSeats); err != nil {
			return err
		}
	}
	q := t.request
	if claim := (share.Claim{User: q.fairShareUser(), Weight: estimateMemory(object)}); !q.limits.responseMemory.Try(&t.memory, claim) {
		t.cpuSeat.Release()
		if err := q.limits.responseMemory.Take(t.ctx, &t.memory, claim); err != nil {
			return err
		}
		if err := t.acquireSeats(largeEventCPUSeats); err != nil {
			return err
		}
	}
	t.memory.Idle(slowReader{q})
	return nil
}

// reset releases the CPU seats and clears the count of processed items. It must be called before the watch waits for changes, and when it terminates.
func (t *watchThrottle) reset() {
	t.cpuSeat.Release()
	t.processedItems = 0
}
