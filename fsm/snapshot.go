package fsm

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// snapshot is a machine's state at one log index. It references only immutable data.
type snapshot struct {
	view     *view
	sessions []sharedSession
	ended    []SessionID
	options  Options
}

// Snapshot implements raft.FSM. It only copies pointers; Persist does the encoding.
func (m *Machine) Snapshot() (raft.FSMSnapshot, error) { return m.capture(), nil }

// capture returns a snapshot of the current state. It is cheap, because the tree and the sessions are copied on write.
func (m *Machine) capture() *snapshot {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.captureLocked()
}

func (m *Machine) captureLocked() *snapshot {
	return &snapshot{
		view:     m.view.Load(),
		sessions: m.sessions.shareWithSnapshot(),
		ended:    m.sessions.ended,
		options:  m.options,
	}
}

// Release implements raft.FSMSnapshot.
func (s *snapshot) Release() {}

// Persist implements raft.FSMSnapshot. The encoding is deterministic: equal states produce equal bytes.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.write(sink); err != nil {
		_ = sink.Cancel() // the write error is the one to report
		return fmt.Errorf("write snapshot at index %d: %w", s.view.index, err)
	}
	return sink.Close()
}

// write writes a header with the record counts, followed by the open sessions, the ended sessions, the objects and the events.
func (s *snapshot) write(to io.Writer) error {
	w, err := newBlockWriter(to, max(LevelFirst, s.view.level))
	if err != nil {
		return err
	}
	oldest := s.view.window.snapshotHistoryStart(s.options.TailEvents, uint64(max(0, s.options.TailBytes)))
	w.buffer = s.appendHeader(w.buffer, oldest)
	for _, session := range s.sessions {
		w.buffer = session.appendTo(w.buffer)
		w.endRecord()
	}
	for _, id := range s.ended {
		w.buffer = append(w.buffer, id[:]...)
		w.endRecord()
	}
	s.view.state.root.each(func(object *Object) bool {
		w.buffer = object.appendTo(w.buffer)
		return w.endRecord()
	})
	for revision := oldest; revision < s.view.window.newest && w.err == nil; {
		for _, event := range s.view.window.eventsFrom(revision + 1) {
			w.buffer = s.appendEvent(w.buffer, &event, oldest)
			w.endRecord()
			revision++
		}
	}
	return w.finish()
}

func (s *snapshot) appendHeader(dst []byte, oldest uint64) []byte {
	for _, number := range []uint64{
		s.view.index, s.view.term, s.view.state.revision, oldest, s.view.historyLimit,
		uint64(len(s.sessions)), uint64(len(s.ended)), uint64(s.view.state.Len()),
	} {
		dst = binary.AppendUvarint(dst, number)
	}
	dst = appendMap(dst, s.view.dataDirIDs)
	if s.view.level > LevelFirst {
		dst = s.view.appendLevelFields(dst)
	}
	return dst
}

func (s sharedSession) appendTo(dst []byte) []byte {
	dst = append(dst, s.id[:]...)
	dst = appendField(dst, s.node)
	dst = binary.AppendUvarint(dst, s.lowWaterMark)
	n := 0
	s.eachResult(func(uint64, Result) { n++ })
	dst = binary.AppendUvarint(dst, uint64(n))
	s.eachResult(func(seq uint64, result Result) {
		dst = binary.AppendUvarint(dst, seq)
		dst = append(dst, byte(result.Outcome))
		dst = binary.AppendUvarint(dst, result.Revision)
	})
	return dst
}

func (o *Object) appendTo(dst []byte) []byte {
	dst = o.Key.appendTo(dst)
	dst = appendField(dst, o.UID)
	dst = binary.AppendUvarint(dst, o.Revision)
	dst = binary.AppendUvarint(dst, o.Created)
	return appendField(dst, o.Data)
}

// These tags say where the snapshot stores an event's Object or Previous, so that each object version is written only once.
const (
	objectAbsent         = 0 // not stored, because Previous is nil
	objectInline         = 1 // stored in the event itself
	objectInState        = 2 // stored among the current objects; the object's key follows the tag
	objectInEarlierEvent = 3 // stored in an earlier event, whose revision follows the tag
)

// appendEvent encodes an event. The revision is implied by the event's position. The previous version of the object is included, so that
// History.At works for all restored history.
func (s *snapshot) appendEvent(dst []byte, event *Event, oldest uint64) []byte {
	dst = append(dst, byte(event.Type))
	if current := s.view.state.Get(event.Object.Key); current == event.Object {
		dst = append(dst, objectInState)
		dst = event.Object.Key.appendTo(dst)
	} else {
		dst = append(dst, objectInline)
		dst = event.Object.appendTo(dst)
	}
	switch previous := event.Previous; {
	case previous == nil:
		dst = append(dst, objectAbsent)
	case previous.Revision > oldest:
		dst = append(dst, objectInEarlierEvent)
		dst = binary.AppendUvarint(dst, previous.Revision)
	default:
		dst = append(dst, objectInline)
		dst = previous.appendTo(dst)
	}
	return dst
}

// snapshotHistoryStart returns the revision after which events are included in a snapshot. It selects the newest events, up to the given count and total size in bytes.
func (w *window) snapshotHistoryStart(events int, bytes uint64) (oldest uint64) {
	if w.newest-w.oldest <= uint64(max(0, events)) && w.bytes <= bytes {
		return w.oldest
	}
	oldest = w.newest
	var size uint64
	for oldest > w.oldest && w.newest-oldest < uint64(max(0, events)) {
		size += uint64(w.event(oldest).size)
		if size > bytes {
			break
		}
		oldest--
	}
	return oldest
}
