package fsm

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/leasehold/leasehold/fsm/seeded"
)

// Restore implements raft.FSM. It replaces the whole state and the history with the snapshot, or changes nothing if it fails. It wakes all
// watches. A watch whose revision precedes the snapshot's history gets ErrExpired. Raft, not Restore, closes the reader.
//
// Restore rejects a snapshot that is older than the applied index, because the state must never become older than what clients have already read.
// Raft does not check this, and such a snapshot can arrive if the network delivers it after the leader's InstallSnapshot call has timed out.
func (m *Machine) Restore(from io.ReadCloser) error {
	next, sessions, err := readSnapshot(from)
	if err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if applied := m.view.Load().index; next.index < applied {
		return fmt.Errorf("restore snapshot: the snapshot's log index %d is older than this node's applied index %d", next.index, applied)
	}
	m.sessions = sessions
	m.publish(next)
	m.history.pastStateCache.evictBefore(next.state.revision) // cached older states share no memory with the restored state, so free them
	return nil
}

// snapshotDecoder builds a view and a session table from the records of a snapshot.
type snapshotDecoder struct {
	*blockReader
	view     *view
	sessions sessions
	edit     treeEditor
	counts   struct{ sessions, ended, objects, events uint64 }
}

func readSnapshot(from io.Reader) (*view, sessions, error) {
	reader, err := newBlockReader(from)
	if err != nil {
		return nil, sessions{}, err
	}
	r := &snapshotDecoder{blockReader: reader, sessions: newSessions()}
	r.edit.start(nil)
	if err := r.readHeader(); err != nil {
		return nil, sessions{}, err
	}
	for _, section := range []struct {
		count uint64
		read  func(*cursor) error
	}{
		{r.counts.sessions, r.readSession},
		{r.counts.ended, r.readEndedSession},
		{r.counts.objects, r.readObject},
		{r.counts.events, r.readEvent},
	} {
		for range section.count {
			c, err := r.nextRecord()
			if err != nil {
				return nil, sessions{}, err
			}
			if err := section.read(c); err != nil {
				return nil, sessions{}, err
			}
			if c.failed {
				return nil, sessions{}, r.corruptError("truncated record")
			}
		}
	}
	if err := r.checkHistory(); err != nil {
		return nil, sessions{}, err
	}
	if seeded.RVReuse {
		r.view.state.revision = FirstRevision
		r.view.window = window{oldest: FirstRevision, newest: FirstRevision}
	}
	return r.view, r.sessions, r.expectEnd()
}

// corruptError returns the error for an invalid record in a block whose checksum is valid.
func (r *snapshotDecoder) corruptError(problem string) error {
	return fmt.Errorf("block %d: %s: %w", r.blockNumber-1, problem, ErrSnapshot)
}

func (r *snapshotDecoder) readHeader() error {
	c, err := r.nextRecord()
	if err != nil {
		return err
	}
	v := &view{changed: make(chan struct{})}
	v.index, v.term = c.uvarint(), c.uvarint()
	v.state = &State{revision: c.uvarint()}
	v.window.oldest = c.uvarint()
	v.window.newest = v.window.oldest
	v.historyLimit = c.uvarint()
	r.counts.sessions, r.counts.ended, r.counts.objects = c.uvarint(), c.uvarint(), c.uvarint()
	dataDirIDs := c.stringMap()
	if r.level > LevelFirst {
		v.readLevelFields(c)
	}
	if c.failed || v.state.revision < v.window.oldest || v.level > LevelNewest {
		return r.corruptError("invalid header")
	}
	for node, dataDirID := range dataDirIDs {
		if v.dataDirIDs == nil {
			v.dataDirIDs = make(map[string]string, len(dataDirIDs))
		}
		v.dataDirIDs[strings.Clone(node)] = strings.Clone(dataDirID)
	}
	r.counts.events = v.state.revision - v.window.oldest
	r.view = v
	return nil
}

func (r *snapshotDecoder) readSession(c *cursor) error {
	id, node, lowWaterMark := c.session(), c.string(), c.uvarint()
	if r.sessions.open[id] != nil || r.sessions.openSession(id, node) != Accepted || len(r.sessions.ended) > 0 {
		return r.corruptError("duplicate session for a node")
	}
	restored := r.sessions.getWritable(id)
	restored.lowWaterMark = lowWaterMark
	for range c.uvarint() {
		seq := c.uvarint()
		result := Result{Outcome: Outcome(c.byte()), Revision: c.uvarint()}
		if c.failed || seq <= lowWaterMark || seq-lowWaterMark > sessionWindow {
			return r.corruptError("invalid session record")
		}
		restored.storeResult(seq, result, 0)
	}
	return nil
}

func (r *snapshotDecoder) readEndedSession(c *cursor) error {
	r.sessions.ended = append(r.sessions.ended, c.session())
	return nil
}

// readObject accepts the objects in any order, but rejects duplicate keys.
func (r *snapshotDecoder) readObject(c *cursor) error {
	id, object := c.object()
	if r.edit.find(id) != nil {
		return r.corruptError("duplicate object")
	}
	r.edit.insert(id, object)
	r.view.state.root = r.edit.root
	return nil
}

// object decodes an Object and its tree id. The results do not alias c.data.
func (c *cursor) object() (id string, object *Object) {
	id, key, uid := c.key().cloneWithUID(c.string())
	return id, &Object{
		Key:      key,
		UID:      uid,
		Revision: c.uvarint(),
		Created:  c.uvarint(),
		Data:     bytes.Clone(c.bytes()),
	}
}

func (r *snapshotDecoder) readEvent(c *cursor) error {
	w := &r.view.window
	event := Event{Type: EventType(c.byte()), Revision: w.newest + 1}
	switch c.byte() {
	case objectInState:
		event.Object = r.view.state.Get(c.key())
	case objectInline:
		_, event.Object = c.object()
	}
	switch c.byte() {
	case objectInEarlierEvent:
		if revision := c.uvarint(); revision > w.oldest && revision <= w.newest {
			event.Previous = w.event(revision).Object
		}
	case objectInline:
		_, event.Previous = c.object()
	}
	if !event.valid() {
		return r.corruptError(fmt.Sprintf("invalid event at revision %d", event.Revision))
	}
	if event.Type == Deleted && bytes.Equal(event.Object.Data, event.Previous.Data) {
		event.Object.Data = event.Previous.Data
	}
	w.append(event)
	return nil
}

// checkHistory returns an error if the events are inconsistent with each other or with the objects, because History.At could not undo them.
func (r *snapshotDecoder) checkHistory() error {
	w := &r.view.window
	before := map[string]*Object{} // maps an id to the object's version after undoing the events checked so far (nil if it did not exist)
	for revision := w.newest; revision > w.oldest; revision-- {
		event := w.event(revision)
		id := string(event.Object.Key.appendID(nil))
		after, seen := before[id]
		if !seen {
			after = r.view.state.root.find(id)
		}
		if (after == nil) != (event.Type == Deleted) || after != nil && (after.Revision != revision || after.Key != event.Object.Key) {
			return r.corruptError(fmt.Sprintf("event at revision %d is inconsistent with the object's later state", revision))
		}
		if previous := event.Previous; previous != nil && previous.Revision > w.oldest && w.event(previous.Revision).Object.Key != previous.Key {
			return r.corruptError(fmt.Sprintf("event at revision %d is inconsistent with the event at revision %d", revision, previous.Revision))
		}
		before[id] = event.Previous
	}
	return nil
}

// valid reports whether the event's objects and revisions are consistent with its type.
func (e *Event) valid() bool {
	if e.Object == nil || e.Object.Revision != e.Revision {
		return false
	}
	switch e.Type {
	case Added:
		return e.Previous == nil
	case Modified, Deleted:
		return e.Previous != nil && e.Previous.Key == e.Object.Key && e.Previous.Revision < e.Revision
	}
	return false
}
