package httpapi

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/share"
)

// fullBody is the size from which a body can cost the most that package bound allows, about 150 MB.
const fullBody = 512 << 10

// affordWrite waits until a write may compute on so many bytes, of its body or of the stored object. It then has a seat if it needs one.
func (q *request) affordWrite(size int64) error {
	switch {
	case size > share.Small || q.large != nil && q.large.work.Held():
		return q.affordLargeWrite(size)
	case !q.crowded() || q.seat.Held():
		return nil
	case q.kind == nil:
		return q.sit()
	}
	return q.take(q.limits.small, &q.seat, 1)
}

func (q *request) affordLargeWrite(size int64) error {
	c := q.costly()
	if size > 2*c.paid { // an object is about as large as the body that replaces it
		q.rise()
		c.series.Release()
		c.work.Release()
		if size > 2*c.body.Weight() { // for the answer
			c.body.Release()
			if err := q.take(q.limits.bodies, &c.body, size); err != nil {
				return err
			}
		}
		if err := q.take(q.limits.work, &c.work, size); err != nil {
			return err
		}
		c.paid = size
	}
	return q.sit()
}

// affordRound waits until a write may decide on the present object, which may be nil. again means that the log rejected its last command.
func (q *request) affordRound(present *fsm.Object, again bool) error {
	size := 0
	if present != nil {
		size = len(present.Data)
	}
	if err := q.affordWrite(int64(size)); err != nil || !again || q.verb != "patch" {
		return err
	}
	return q.affordSeries()
}

// affordSeries waits until a request may propose further commands. Many patches of one object would otherwise all be computed again each
// time that one of them succeeds.
func (q *request) affordSeries() error {
	series := &q.costly().series
	if series.Held() {
		return nil
	}
	q.rise()
	return q.take(q.limits.series, series, 1)
}

// bodyWeight returns the bytes that a body counts for. A short body can expand by the aliases of YAML, and by the copies of a JSON patch,
// whose operations may be written with escapes.
func bodyWeight(body []byte, contentType string) int64 {
	has := func(text string) bool { return bytes.Contains(body, []byte(text)) }
	switch contentType = strings.ToLower(contentType); {
	case strings.Contains(contentType, "yaml") && has("*") && !json.Valid(body),
		strings.Contains(contentType, "json-patch") && (has("copy") || has(`\u`)):
		return max(int64(len(body)), fullBody)
	}
	return int64(len(body))
}
