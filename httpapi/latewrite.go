package httpapi

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/cluster"
)

// writeTimes records how a write spends the time until its deadline. The time in neither sum is processing.
type writeTimes struct {
	receiving    time.Duration // reading the body
	waited       time.Duration // for the store, or in the queue of a limit
	waitingSince time.Time     // start of the current wait
}

// beginWait and endWait enclose a wait for the store or for a limit. Waits must not be nested.
func (t *writeTimes) beginWait() { t.waitingSince = time.Now() }
func (t *writeTimes) endWait()   { t.waited += time.Since(t.waitingSince) }

// The causes of a lateError.
const (
	causeUpload     = "receiving the request body"
	causeProcessing = "processing the request on this node"
)

// lateError means that a write missed its deadline because of its own slow upload or processing.
type lateError struct {
	cause          string
	took, deadline time.Duration
	notApplied     bool // it is certain that the write had no effect
}

func (e *lateError) Error() string {
	outcome := "the change may or may not have been applied"
	if e.notApplied {
		outcome = "the change was not applied"
	}
	return fmt.Sprintf("%s: %s took %v, and a write must complete within %v of its arrival",
		outcome, e.cause, e.took.Round(time.Millisecond), e.deadline)
}

// isRetryable reports whether a retry is safe and may succeed, as after a pause of the node. A slow upload would be as slow again.
func (e *lateError) isRetryable() bool { return e.notApplied && e.cause == causeProcessing }

// lateness returns a lateError if a write has reached its deadline, as precisely as its context tells, and has spent more than half
// of its time on its body and on processing. Otherwise it returns nil.
//
// For example, a body that takes 2.4 s leaves the store 100 ms. If the store then reports that no quorum responded in time, that
// says nothing about the cluster.
func (s *server) lateness(q *request, notApplied bool) error {
	total, limit := time.Since(q.arrived), s.deadline(q).Sub(q.arrived)
	own := total - q.times.waited
	if !q.isWrite || total < limit-s.deadlines.granularity || own <= limit/2 {
		return nil
	}
	late := &lateError{cause: causeUpload, took: q.times.receiving, deadline: limit, notApplied: notApplied}
	if processing := own - q.times.receiving; processing > late.took {
		late.cause, late.took = causeProcessing, processing
	}
	return late
}

// explainLateness replaces the error of a write that ran out of time with a lateError, if the cluster is not the cause.
func (s *server) explainLateness(q *request, err error) error {
	var late error
	switch {
	case errors.Is(err, cluster.ErrUnknownOutcome), errors.Is(err, errPastDeadline), errors.Is(err, context.DeadlineExceeded):
		late = s.lateness(q, false)
	case errors.Is(err, cluster.ErrUnavailable), errors.Is(err, cluster.ErrOverloaded):
		late = s.lateness(q, true)
	}
	if late != nil {
		return late
	}
	return err
}
