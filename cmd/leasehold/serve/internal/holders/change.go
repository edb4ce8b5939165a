package holders

import (
	"bytes"
	"sort"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/lease"
)

const resource = "leases"

// reason says what happened to the previous holder.
type reason string

const (
	acquired reason = "acquired" // there was none
	released reason = "released"
	deleted  reason = "deleted"
	expired  reason = "expired"
	replaced reason = "replaced" // while its Lease was valid
	unknown  reason = "unknown"  // expired or replaced: the time of the change is not known
)

// change is a write that changed the holder of a Lease.
type change struct {
	*fsm.Event
	reason         reason
	late           bool
	previous, next []byte    // holders; empty for none
	renewed        time.Time // the previous holder's last timestamp, or zero
	end            time.Time // when its Lease expired or would have; zero for never
	written        time.Time // the timestamp that this write stored, or zero
}

// observation is what the node knows about the time of the events that it reads.
type observation struct {
	late    bool // they may be much older than now
	now     time.Time
	applied *timeline
}

// changeOf reports whether an event changed a holder. It decodes nothing else for a renewal.
func (o observation) changeOf(event *fsm.Event) (change, bool) {
	if event.Object.Key.Resource != resource {
		return change{}, false
	}
	var previous, next []byte
	if event.Previous != nil {
		previous = field(event.Previous.Data, specField)
	}
	if event.Type != fsm.Deleted {
		next = field(event.Object.Data, specField)
	}
	c := change{Event: event, late: o.late, previous: field(previous, holderField), next: field(next, holderField)}
	if bytes.Equal(c.previous, c.next) {
		return change{}, false
	}
	spec := decodeSpec(previous)
	c.renewed = timestamp(spec)
	c.end, _ = lease.End(spec)
	if written := timestamp(decodeSpec(next)); !written.Equal(c.renewed) {
		c.written = written
	}
	c.reason = o.reasonOf(c)
	return c, true
}

func (o observation) reasonOf(c change) reason {
	switch {
	case len(c.previous) == 0:
		return acquired
	case c.Type == fsm.Deleted:
		return deleted
	case len(c.next) == 0:
		return released
	case c.end.IsZero():
		return replaced
	case !o.late && o.applied.age(c.Previous.Revision) >= c.end.Sub(c.renewed): // even if the holder's clock is ahead
		return expired
	case o.now.Before(c.end):
		return replaced
	case o.late && c.written.IsZero():
		return unknown
	case o.late && c.written.Before(c.end):
		return replaced
	}
	return expired
}

// Protobuf fields of Lease and LeaseSpec, from k8s.io/api/coordination/v1/generated.proto.
const specField, holderField protowire.Number = 2, 1

// field returns the last value of a string or message field, or nil.
func field(message []byte, wanted protowire.Number) (value []byte) {
	for len(message) > 0 {
		number, wire, size := protowire.ConsumeField(message)
		if size < 0 {
			break
		}
		if number == wanted && wire == protowire.BytesType {
			_, _, tagSize := protowire.ConsumeTag(message)
			value, _ = protowire.ConsumeBytes(message[tagSize:])
		}
		message = message[size:]
	}
	return value
}

func decodeSpec(data []byte) *coordinationv1.LeaseSpec {
	spec := new(coordinationv1.LeaseSpec)
	_ = spec.Unmarshal(data) // both ports store only what they could decode
	return spec
}

// timestamp returns the later of renewTime and acquireTime, or zero.
func timestamp(spec *coordinationv1.LeaseSpec) (later time.Time) {
	if spec.RenewTime != nil {
		later = spec.RenewTime.Time
	}
	if spec.AcquireTime != nil && spec.AcquireTime.After(later) {
		later = spec.AcquireTime.Time
	}
	return later
}

// timeline records by when the node had applied its revisions, on the monotonic clock.
type timeline struct{ samples []sample }

type sample struct {
	revision uint64
	at       time.Time
}

const maxSamples = int(5 * time.Minute / readInterval)

func (t *timeline) add(revision uint64) {
	if n := len(t.samples); n == 0 || t.samples[n-1].revision < revision {
		t.samples = append(t.samples[max(0, n-maxSamples):], sample{revision, time.Now()})
	}
}

// age returns a lower bound for the age that a revision had at the last sample, which must not be of an earlier revision.
func (t *timeline) age(revision uint64) time.Duration {
	i := sort.Search(len(t.samples), func(i int) bool { return t.samples[i].revision >= revision })
	return t.samples[len(t.samples)-1].at.Sub(t.samples[i].at)
}
