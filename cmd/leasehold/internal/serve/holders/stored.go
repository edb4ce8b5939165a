package holders

import (
	"bytes"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
	"github.com/leasehold/leasehold/cmd/internal/leasestate"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/lease"
)

// Protobuf fields, from generated.proto of k8s.io/api/coordination/v1 and of k8s.io/apimachinery/pkg/apis/meta/v1.
const (
	metadataField, specField                             protowire.Number = 1, 2
	holderField, durationField, acquireField, renewField protowire.Number = 1, 2, 3, 4
	labelsField, annotationsField                        protowire.Number = 11, 12
	keyField, valueField, secondsField, nanosField       protowire.Number = 1, 2, 1, 2
)

// maxRunBytes is far above the size of a real record. Each scrape decodes those of the monitored Leases.
const maxRunBytes = 2 << 10

// stored is a version of a Lease. It is read without allocations, because every renewal and every scrape reads it.
type stored struct {
	leasestate.Version
	data, spec []byte
	holder     []byte // empty for none
}

// open returns the zero value for nil. Both ports store only what they could decode.
func open(object *fsm.Object) (s stored) {
	if object == nil {
		return s
	}
	s.data, s.spec = object.Data, field(object.Data, specField)
	for number, value := range fields(s.spec) {
		switch number {
		case holderField:
			s.holder = value
		case durationField:
			s.Duration = time.Duration(int32(integer(value))) * time.Second
		case acquireField:
			s.Acquired = microTime(value)
		case renewField:
			s.Renewed = microTime(value)
		}
	}
	s.HasHolder, s.Evicted = len(s.holder) > 0, string(s.holder) == lease.Placeholder
	return s
}

// monitoring is lease.MonitoringOf. It also reports whether the Lease has the label at all.
func (s *stored) monitoring() (_ lease.Monitoring, labeled bool) {
	switch value, labeled := s.entry(labelsField, lease.MonitorLabel); {
	case !labeled, string(value) == string(lease.Unmonitored):
		return lease.Unmonitored, labeled
	case string(value) == string(lease.MonitorJob):
		return lease.MonitorJob, true
	}
	return lease.MonitorHolder, true
}

// lastRun returns nil without a valid record.
func (s *stored) lastRun() *lastrun.Run {
	value, _ := s.entry(annotationsField, lastrun.Annotation)
	if len(value) > maxRunBytes {
		return nil
	}
	return lastrun.Decode(string(value))
}

// entry returns a label or an annotation.
func (s *stored) entry(in protowire.Number, key string) (value []byte, found bool) {
	if !bytes.Contains(s.data, []byte(key)) { // much faster than parsing
		return nil, false
	}
	for number, entry := range fields(field(s.data, metadataField)) {
		if number == in && string(field(entry, keyField)) == key {
			value, found = field(entry, valueField), true
		}
	}
	return value, found
}

// fields yields the fields of a message. The value of a string or message is without its length.
func fields(message []byte) func(yield func(protowire.Number, []byte) bool) {
	return func(yield func(protowire.Number, []byte) bool) {
		for len(message) > 0 {
			number, wire, tagSize := protowire.ConsumeTag(message)
			if tagSize < 0 {
				return
			}
			value, size := message[tagSize:], 0
			if wire == protowire.BytesType {
				value, size = protowire.ConsumeBytes(value)
			} else {
				size = protowire.ConsumeFieldValue(number, wire, value)
			}
			if size < 0 || !yield(number, value) {
				return
			}
			message = message[tagSize+size:]
		}
	}
}

// field returns the last value of a field, or nil.
func field(message []byte, wanted protowire.Number) (last []byte) {
	for number, value := range fields(message) {
		if number == wanted {
			last = value
		}
	}
	return last
}

func integer(value []byte) int64 {
	n, _ := protowire.ConsumeVarint(value)
	return int64(n)
}

// microTime decodes as metav1.MicroTime does.
func microTime(message []byte) time.Time {
	if len(message) == 0 {
		return time.Time{}
	}
	nanos := time.Duration(int32(integer(field(message, nanosField)))).Truncate(time.Microsecond)
	return time.Unix(integer(field(message, secondsField)), int64(nanos))
}
