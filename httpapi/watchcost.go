package httpapi

import (
	"context"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/share"
)

const (
	// freeSteps is how many objects or changes a watch looks at in one go without a seat, unless its user has a crowd of watches.
	freeSteps = 1024
	// eventSeats is the number of seats for each processor. A watch spends part of its turn waiting for its connection's goroutine.
	eventSeats = 4
	// frameSeats is what a large frame takes. It keeps a processor busy, and some processors must stay free.
	frameSeats = 6
)

// pace makes a watch take turns with others. One change can wake thousands of watches, and all would be ahead of a renewal in Go's
// scheduler. A watch waits as long as it takes; if it falls behind the history, it expires.
type pace struct {
	request *request
	ctx     context.Context // ends with the watch
	steps   int             // since the last rest
	seat    share.Ticket
	memory  share.Ticket // for one large frame
}

// step must be called for each object or change that the watch looks at.
func (p *pace) step() error {
	q := p.request
	if p.steps++; p.seat.Held() || p.steps <= freeSteps && !q.crowded() && len(q.http.URL.RawQuery) <= share.Small {
		return nil
	}
	return p.sit(1)
}

// sit waits for a turn on so many seats.
func (p *pace) sit(seats int64) error {
	p.seat.Release()
	if err := p.request.limits.events.Take(p.ctx, &p.seat, share.Claim{User: p.request.account(), Weight: seats}); err != nil {
		return err
	}
	p.seat.ReleaseAfter(share.WritingTurn)
	return nil
}

// wroteMuch makes the next step take a seat.
func (p *pace) wroteMuch() { p.steps = freeSteps }

// affordFrame waits for a seat and for the memory of a large object's frame. The caller releases the memory when the frame is written.
func (p *pace) affordFrame(object *fsm.Object) error {
	if p.seat.Weight() < frameSeats {
		if err := p.sit(frameSeats); err != nil {
			return err
		}
	}
	q := p.request
	if claim := (share.Claim{User: q.account(), Weight: estimate(object)}); !q.limits.answers.Try(&p.memory, claim) {
		p.seat.Release()
		if err := q.limits.answers.Take(p.ctx, &p.memory, claim); err != nil {
			return err
		}
		if err := p.sit(frameSeats); err != nil {
			return err
		}
	}
	p.memory.Idle(slowReader{q})
	return nil
}

// rest must be called before the watch waits for changes, and at its end.
func (p *pace) rest() {
	p.seat.Release()
	p.steps = 0
}
