package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"

	"golang.org/x/sync/semaphore"
)

const (
	// freeBody is the size, in bytes, up to which a body that cannot expand needs no budget. Renewals are far below it.
	freeBody = 16 << 10
	// fullBody is the size from which a body can cost the most that package bound allows, about 150 MB.
	fullBody = 512 << 10
)

// bodyBudget bounds the memory of all bodies that are being worked on, by their bytes. Reviews need no right, so they have a
// budget of their own and cannot keep a write waiting.
type bodyBudget struct{ writes, reviews *semaphore.Weighted }

func newBodyBudget() bodyBudget {
	return bodyBudget{writes: semaphore.NewWeighted(3 * fullBody), reviews: semaphore.NewWeighted(fullBody)}
}

// answerWithinBudget runs the verb once the budget has room for the body. It gives up after half of a write's time.
func (s *server) answerWithinBudget(q *request) (*response, error) {
	weight := bodyWeight(q.body, q.http.Header.Get("Content-Type"))
	if weight == 0 {
		return q.answer(q)
	}
	budget := s.bodyBudget.writes
	if q.kind == nil {
		budget = s.bodyBudget.reviews
	}
	if !budget.TryAcquire(weight) {
		ctx, cancel := context.WithDeadline(q.http.Context(), q.arrived.Add(s.config.Deadline/2))
		defer cancel()
		if budget.Acquire(ctx, weight) != nil {
			return nil, errTooManyRequests
		}
	}
	defer budget.Release(weight)
	return q.answer(q)
}

// bodyWeight returns the part of a budget that a body takes. A short body can expand by the aliases of YAML, and by the copies of a
// JSON patch, whose operations may be written with escapes.
func bodyWeight(body []byte, contentType string) int64 {
	has := func(text string) bool { return bytes.Contains(body, []byte(text)) }
	switch contentType = strings.ToLower(contentType); {
	case strings.Contains(contentType, "yaml") && has("*") && !json.Valid(body),
		strings.Contains(contentType, "json-patch") && (has("copy") || has(`\u`)):
		return fullBody
	case len(body) <= freeBody:
		return 0
	}
	return int64(min(len(body), fullBody))
}
