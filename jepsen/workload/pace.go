package workload

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// maxLag is how far a client may fall behind its plan and still catch up. It skips what is further behind, so that a recovering cluster
// does not get all missed operations at once.
const maxLag = time.Second

// pacer spaces a client's operations by a plan that does not wait for answers, as real load does: after a slow answer the next call follows
// at once.
type pacer struct {
	every time.Duration
	next  time.Time
	rng   *rand.Rand
}

func newPacer(every time.Duration, rng *rand.Rand) *pacer {
	return &pacer{every: every, next: time.Now().Add(time.Duration(rng.Float64() * float64(every))), rng: rng}
}

// wait waits until the next operation is due. It returns false if ctx has ended.
func (p *pacer) wait(ctx context.Context) bool {
	if late := time.Now().Add(-maxLag); p.next.Before(late) {
		p.next = late
	}
	due := p.next
	p.next = due.Add(time.Duration((0.5 + p.rng.Float64()) * float64(p.every)))
	return wait.For(ctx, time.Until(due))
}
