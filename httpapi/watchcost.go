package httpapi

import (
	"context"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/share"
)

const (
	// maxStepsWithoutSeat is how many objects or changes a watch may process per wakeup without a seat. A heavy user's watches always need one.
	maxStepsWithoutSeat = 1024
	// watchSeatsPerCPU is greater than 1 because a watch that has a seat spends part of the time waiting for its connection's goroutine.
	watchSeatsPerCPU = 4
	// largeFrameSeats is how many seats a large event takes. Encoding it occupies a whole CPU, and some CPUs must stay free for other work.
	largeFrameSeats = 6
)

// watchThrottle limits how many watches use the CPU at once. One change can wake thousands of watches, which would all be ahead of a
// renewal in Go's scheduler. A watch waits for a seat without a timeout; if its position is compacted in the meantime, it expires.
type watchThrottle struct {
	request *request
	ctx     context.Context // canceled when the watch terminates
	steps   int             // objects and changes processed since the last reset
	seat    share.Ticket
	memory  share.Ticket // reserved for one large frame
}

// step must be called for each object or change that the watch processes. It waits for a seat if the watch needs one.
func (t *watchThrottle) step() error {
	q := t.request
	if t.steps++; t.seat.Held() || t.steps <= maxStepsWithoutSeat && !q.isHeavyUser() && len(q.http.URL.RawQuery) <= share.Small {
		return nil
	}
	return t.acquireSeats(1)
}

// acquireSeats releases any seats held and waits for the given number. They expire after share.WritingTurn.
func (t *watchThrottle) acquireSeats(seats int64) error {
	t.seat.Release()
	if err := t.request.limits.watchSeats.Take(t.ctx, &t.seat, share.Claim{User: t.request.fairShareUser(), Weight: seats}); err != nil {
		return err
	}
	t.seat.ReleaseAfter(share.WritingTurn)
	return nil
}

// requireSeat makes the next step wait for a seat. It is called after a large write.
func (t *watchThrottle) requireSeat() { t.steps = maxStepsWithoutSeat }

// reserveForFrame waits for the seats and the memory to encode a large object. The caller releases t.memory once the frame is written.
func (t *watchThrottle) reserveForFrame(object *fsm.Object) error {
	if t.seat.Weight() < largeFrameSeats {
		if err := t.acquireSeats(largeFrameSeats); err != nil {
			return err
		}
	}
	q := t.request
	if claim := (share.Claim{User: q.fairShareUser(), Weight: estimateMemory(object)}); !q.limits.responseMemory.Try(&t.memory, claim) {
		t.seat.Release()
		if err := q.limits.responseMemory.Take(t.ctx, &t.memory, claim); err != nil {
			return err
		}
		if err := t.acquireSeats(largeFrameSeats); err != nil {
			return err
		}
	}
	t.memory.Idle(slowReader{q})
	return nil
}

// reset releases the seats and clears the step count. It must be called before the watch waits for changes, and when it terminates.
func (t *watchThrottle) reset() {
	t.seat.Release()
	t.steps = 0
}
