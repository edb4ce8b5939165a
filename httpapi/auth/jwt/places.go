package jwt

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// claimWaiters bounds how many requests are waiting for the distributed claims of one issuer's tokens.
const claimWaiters = 512

var errTooManyClaims = errors.New("too many requests are waiting to fetch OIDC distributed claims from the issuer")

// places bounds how many tokens of an issuer are checked at once. If all places are taken, a new token gets the place of the token
// that has waited longest. Tokens without distributed claims do not wait, so they do not lose their place.
type places struct {
	mu    sync.Mutex // guards taken
	taken []*place   // in the order in which they were taken
}

type place struct{ leave context.CancelCauseFunc }

// take returns a context that is canceled with the cause errTooManyClaims when another token gets the place. The caller must call
// leave.
func (p *places) take(ctx context.Context) (_ context.Context, leave func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	mine := &place{cancel}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.taken) == claimWaiters {
		p.taken[0].leave(errTooManyClaims)
		p.taken = slices.Delete(p.taken, 0, 1)
	}
	p.taken = append(p.taken, mine)
	return ctx, func() {
		cancel(nil)
		p.mu.Lock()
		defer p.mu.Unlock()
		if i := slices.Index(p.taken, mine); i >= 0 {
			p.taken = slices.Delete(p.taken, i, i+1)
		}
	}
}
