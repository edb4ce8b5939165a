package httpapi

import (
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/share"
)

const (
	// freeAnswer is the estimate, in bytes, up to which an answer needs neither a seat nor a part of Config.MaxListBytes.
	freeAnswer = 32 << 10
	// freeWalk is the number of objects that a list may look at without a seat.
	freeWalk = 16
)

// estimate is roughly what an answer with these objects costs in its largest form, in bytes.
func estimate(objects ...*fsm.Object) (bytes int64) {
	for _, object := range objects {
		bytes += 256 + 3*int64(len(object.Data))
	}
	return bytes
}

// estimate is the function estimate, or more for a form that takes more.
func (f form) estimate(objects ...*fsm.Object) int64 {
	return estimate(objects...) * max(1, f.expansion()/3)
}

// affordAnswer waits until the request has memory and a seat for an answer with this estimate.
func (q *request) affordAnswer(bytes int64) error {
	if bytes <= freeAnswer {
		return nil
	}
	if answer := &q.costly().answer; !answer.Held() {
		q.rise()
		if err := q.take(q.limits.answers, answer, bytes); err != nil {
			return err
		}
	}
	return q.sit()
}

// affordList returns the result of find, which looks at up to walk objects, once the request can afford to answer with them. find may run
// twice: a request that waits for memory must not keep the objects.
func (q *request) affordList(walk int, find func() []*fsm.Object) ([]*fsm.Object, error) {
	if walk > freeWalk || len(q.http.URL.RawQuery) > share.Small {
		if err := q.sit(); err != nil {
			return nil, err
		}
	}
	objects := q.keepingSeat(find)
	bytes := q.form.estimate(objects...)
	if bytes <= freeAnswer || q.limits.answers.Try(&q.costly().answer, share.Claim{User: q.account(), Weight: bytes}) {
		return objects, q.affordAnswer(bytes)
	}
	if err := q.affordAnswer(bytes); err != nil {
		return nil, err
	}
	return q.keepingSeat(find), nil
}

// keepingSeat runs find, which only computes, and does not let the request's seat lapse meanwhile.
func (q *request) keepingSeat(find func() []*fsm.Object) []*fsm.Object {
	if c := q.large; c != nil {
		c.seat.ReleaseAfter(requestTimeout)
		defer c.seat.ReleaseAfter(q.limits.wait / 4)
	}
	return find()
}
