// Package outage finds the times in which clients sent requests and none was served.
package outage

import (
	"slices"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
)

// maxIdle is the longest time without an open request that an outage can contain. A dead node fails each request at once, so shorter
// pauses are normal. After a longer one, the history does not show whether the node would have served.
const maxIdle = int64(time.Second)

// Interval is a time in nanoseconds since the start of the history.
type Interval struct{ From, To int64 }

// Kinds of events. Requests sort first, so that no operation is served before it was sent.
const (
	sent = iota
	served
	failed
	kinds
)

// Find returns the outages among ops, in order, for a history that lasts until end. An outage starts with a request, or with a response
// while other requests are open. It lasts until the next response, or until the last failure before the clients become idle.
func Find(ops []*history.Operation, end int64) (outages []Interval) {
	var events []int64 // the time multiplied by kinds, plus the kind
	for _, op := range ops {
		last := min(op.Settled, end)*kinds + failed
		if op.Served() {
			last = op.Returned*kinds + served
		}
		events = append(events, op.Invoked*kinds+sent, last)
	}
	slices.Sort(events)
	open, ongoing := 0, false
	for _, event := range events {
		now, kind := event/kinds, event%kinds
		if ongoing && (open > 0 || now-outages[len(outages)-1].To <= maxIdle) {
			outages[len(outages)-1].To = now
		} else {
			outages = append(outages, Interval{now, now})
		}
		if kind == sent {
			open++
		} else {
			open--
		}
		if ongoing = kind != served || open > 0; ongoing && kind == served {
			outages = append(outages, Interval{now, now})
		}
	}
	return outages
}

// Longest returns the first of the longest intervals, or the zero value.
func Longest(intervals []Interval) (longest Interval) {
	for _, i := range intervals {
		if i.To-i.From > longest.To-longest.From {
			longest = i
		}
	}
	return longest
}
