package delegated

import (
	"context"
	"sync"
	"time"
)

// timeout bounds one review with its retries.
const timeout = 10 * time.Second

// flights lets equal questions share a review. Unlike singleflight, it ends a review that nobody waits for.
type flights struct {
	mu    sync.Mutex // guards byKey and each flight's waiters
	byKey map[digest]*flight
}

type flight struct {
	waiters int
	cancel  context.CancelFunc

	done   chan struct{} // closed when answer and err are set
	answer *answer
	err    error
}

// await returns the result of the review under key, or an error when ctx ends. It runs review unless one is under way.
func (f *flights) await(ctx context.Context, key digest, review func(context.Context) (*answer, error)) (*answer, error) {
	shared := f.join(key, review)
	select {
	case <-shared.done:
	case <-ctx.Done():
		if !f.leave(key, shared) {
			return nil, errNoAnswer
		}
		shared.cancel()
		<-shared.done // its error tells what the cluster did
	}
	return shared.answer, shared.err
}

func (f *flights) join(key digest, review func(context.Context) (*answer, error)) *flight {
	f.mu.Lock()
	defer f.mu.Unlock()
	if shared := f.byKey[key]; shared != nil {
		shared.waiters++
		return shared
	}
	if f.byKey == nil {
		f.byKey = make(map[digest]*flight)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	shared := &flight{waiters: 1, cancel: cancel, done: make(chan struct{})}
	f.byKey[key] = shared
	go func() {
		defer close(shared.done)
		defer cancel()
		shared.answer, shared.err = review(ctx)
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.byKey[key] == shared { // or all have left it, and another may have begun
			delete(f.byKey, key)
		}
	}()
	return shared
}

// leave tells whether the caller was the last waiter. No request joins the flight after that.
func (f *flights) leave(key digest, shared *flight) (last bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	shared.waiters--
	if shared.waiters == 0 && f.byKey[key] == shared {
		delete(f.byKey, key)
	}
	return shared.waiters == 0
}
