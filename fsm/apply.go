package fsm

import (
	"bytes"
	"fmt"
	"maps"
	"strings"
	"time"
	"unsafe"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/fsm/seeded"
)

// batch is the working state while a batch of log entries is applied. It builds next, the view that readers see once the batch is published.
type batch struct {
	next     *view
	revision uint64
	edit     treeEditor // modifies the tree of objects; started lazily, by the first command that changes an object
	phase    Phase      // the current phase of the etcd migration (see Phase); valid only once edit is started
	sessions *sessions
	id       []byte // reusable buffer for the current command's key, encoded by Key.appendID
}

// Apply implements raft.FSM. Its response is a []Result, one for each command of the entry.
func (m *Machine) Apply(log *raft.Log) any { return m.ApplyBatch([]*raft.Log{log})[0] }

// ApplyBatch implements raft.BatchingFSM. The response is a []Result for a command entry, and nil for any other entry. The machine keeps no
// reference to the entries' memory.
//
// ApplyBatch panics if an entry is out of order or contains a command that this version does not know. Skipping the entry, or applying it
// twice, would make this replica diverge from the others.
func (m *Machine) ApplyBatch(logs []*raft.Log) []any {
	m.mu.Lock()
	defer m.mu.Unlock()
	responses := make([]any, len(logs))
	from := 0
	for i, log := range logs {
		if isHashCheckEntry(log) {
			m.applyAndPublish(logs[from:i+1], responses[from:])
			m.mark.Store(newMark(log.Index, m.captureLocked()))
			from = i + 1
		}
	}
	if from < len(logs) {
		m.applyAndPublish(logs[from:], responses[from:])
	}
	return responses
}

func (m *Machine) applyAndPublish(logs []*raft.Log, responses []any) {
	next := *m.view.Load()
	next.window.maybeCheckpoint(next.state)
	var id [128]byte
	var path [8]pathStep
	b := batch{next: &next, revision: next.state.revision, sessions: &m.sessions, id: id[:0]}
	b.edit.path = path[:0]
	for i, log := range logs {
		if log.Index <= b.next.index {
			panic(fmt.Sprintf("log entry %d is out of order: entry %d is already applied; this node must stop, because continuing would "+
				"make its state differ from the other members'", log.Index, b.next.index))
		}
		if log.Type == raft.LogCommand {
			responses[i] = b.applyEntry(log)
		}
		b.next.index, b.next.term = log.Index, log.Term
	}
	m.publish(b.finish())
}

func (b *batch) finish() *view {
	if b.revision != b.next.state.revision {
		b.next.state = &State{revision: b.revision, root: b.edit.root}
		b.next.changed = make(chan struct{})
		b.next.window.compactToSize(b.next.historyLimit)
	}
	return b.next
}

func (b *batch) applyEntry(log *raft.Log) []Result {
	if len(log.Data) == 0 || log.Data[0] != EntryHeader {
		panic(decodePanicMessage(log, ErrEncoding))
	}
	results := make([]Result, 0, 1+len(log.Data)/256)
	for rest := log.Data[1:]; len(rest) > 0; {
		var command Command
		var err error
		if rest, err = decodeCommand(rest, &command); err != nil {
			panic(decodePanicMessage(log, err))
		}
		results = append(results, b.apply(&command))
	}
	return results
}

func decodePanicMessage(log *raft.Log, err error) string {
	return fmt.Sprintf("log entry %d of term %d cannot be applied: %v; this node must stop, because continuing would make its "+
		"state differ from the other members'. To fix this, restart this node with a Leasehold version at least as new as the other members run", log.Index, log.Term, err)
}

// apply applies one command. The switch needs no default case, because decodeCommand rejects unknown operations.
func (b *batch) apply(command *Command) Result {
	switch command.Op {
	case OpCreate, OpUpdate, OpDelete, OpMove:
		return b.applyOnce(command)
	case OpOpenSession:
		return b.result(b.sessions.openSession(command.Session, command.Node))
	case OpEndSession:
		b.sessions.endSession(command.Node)
	case OpCompact:
		b.applyCompact(command)
	case OpForm:
		return b.result(b.applyForm(command))
	case OpLevel:
		b.next.level = max(b.next.level, command.Level)
	case OpMember:
		return b.result(b.applyMember(command))
	case OpForget:
		return b.result(b.applyForget(command.Node))
	}
	return b.result(Accepted)
}

func (b *batch) result(outcome Outcome) Result { return Result{Outcome: outcome, Revision: b.revision} }

// applyOnce applies a command that changes objects, unless it is a duplicate. The order of the checks ensures exactly-once semantics:
//   - If the session is unknown, duplicates cannot be detected, so the result is Ended.
//   - If Seq is at or below the session's low-water mark (see Command.Mark), its cached result may be gone, so the result is Stale.
//   - If a result is cached for Seq, that result is returned. Otherwise the command is new, and is applied.
func (b *batch) applyOnce(command *Command) Result {
	session := b.sessions.getWritable(command.Session)
	if session == nil {
		return b.result(Ended)
	}
	session.advanceLowWaterMark(command.Mark, command.Seq)
	if seeded.DoubleApply {
		return b.result(b.applyChange(command))
	}
	if command.Seq <= session.lowWaterMark {
		return b.result(Stale)
	}
	nonce := command.nonce()
	if cached, ok := session.lookupResult(command.Seq); ok {
		if cached.nonce != nonce { // another command may have used this Seq (see SetNonce), so do not return its result
			return b.result(Stale)
		}
		return cached.result
	}
	result := b.result(b.applyChange(command)) // applyChange runs first, so the result has the new revision
	session.storeResult(command.Seq, result, nonce)
	return result
}

// applyChange executes a create, update, delete or migration command if its preconditions are met.
func (b *batch) applyChange(command *Command) Outcome {
	if b.edit.token == nil {
		b.edit.start(b.next.state.root)
		b.phase = b.next.state.Move().Phase
	}
	if command.Op == OpMove {
		return b.applyMove(command)
	}
	if b.phase != Own {
		return Moved
	}
	b.id = command.Key.appendID(b.id[:0])
	id := unsafe.String(unsafe.SliceData(b.id), len(b.id)) // shares b.id's memory, so it is valid only until the next command
	current := b.edit.find(id)
	if command.Op == OpCreate {
		if current != nil {
			return Exists
		}
		b.create(command)
		return Accepted
	}
	if current == nil {
		return Missing
	}
	if !command.Expect.Holds(current) {
		return Conflict
	}
	if command.Op == OpUpdate {
		b.update(current, command)
	} else {
		b.delete(id, current, command)
	}
	return Accepted
}

// Holds reports whether current satisfies the preconditions in e.
func (e Expect) Holds(current *Object) bool {
	return (e.Revision == 0 || e.Revision == current.Revision) && (e.UID == "" || e.UID == current.UID)
}

func (b *batch) create(command *Command) {
	b.revision++
	id, key, uid := command.Key.cloneWithUID(command.UID)
	object := &Object{
		Key:      key,
		UID:      uid,
		Revision: b.revision,
		Created:  b.revision,
		Data:     bytes.Clone(command.Object),
	}
	if seeded.FSMClock {
		object.Created = uint64(time.Now().UnixNano())
	}
	b.edit.insert(id, object)
	b.next.window.append(Event{Type: Added, Revision: b.revision, Object: object})
}

// update replaces current, which must be the result of the last b.edit.find. It copies the command's data, because a slice of the log entry
// would keep the whole entry (up to 1 MiB) in memory for as long as the object exists.
func (b *batch) update(current *Object, command *Command) {
	b.revision++
	object := &Object{
		Key:      current.Key,
		UID:      current.UID,
		Revision: b.revision,
		Created:  current.Created,
		Data:     bytes.Clone(command.Object),
	}
	b.edit.replace(object)
	b.next.window.append(Event{Type: Modified, Revision: b.revision, Object: object, Previous: current})
}

func (b *batch) delete(id string, current *Object, command *Command) {
	b.revision++
	b.edit.remove(id)
	finalState := &Object{
		Key:      current.Key,
		UID:      current.UID,
		Revision: b.revision,
		Created:  current.Created,
		Data:     current.Data,
	}
	if len(command.Object) > 0 && !bytes.Equal(command.Object, current.Data) {
		finalState.Data = bytes.Clone(command.Object)
	}
	b.next.window.append(Event{Type: Deleted, Revision: b.revision, Object: finalState, Previous: current})
}

// applyCompact discards the history up to the revision that the leader chose, and may set a new size limit. Compaction goes through the log
// so that all members discard the same events.
func (b *batch) applyCompact(command *Command) {
	if command.HistoryBytes > 0 {
		// The size limit is enforced at the end of each batch, and members batch the log differently. Enforce the old limit before changing it, so
		// that all members discard the same events.
		b.next.window.compactToSize(b.next.historyLimit)
		b.next.historyLimit = command.HistoryBytes
		b.next.window.compactToSize(b.next.historyLimit)
	}
	b.next.window.compactToRevision(command.Revision)
}

// applyForm records the initial members of a new cluster and the IDs of their data directories. Only the first OpForm has an effect. A
// later OpForm is Accepted if it lists the same members (a retry), and is rejected with Exists otherwise.
func (b *batch) applyForm(command *Command) Outcome {
	if len(b.next.dataDirIDs) == 0 {
		b.next.dataDirIDs = make(map[string]string, len(command.Incarnations))
		for node, dataDirID := range command.Incarnations {
			b.next.dataDirIDs[strings.Clone(node)] = strings.Clone(dataDirID)
		}
		return Accepted
	}
	if maps.Equal(b.next.dataDirIDs, command.Incarnations) {
		return Accepted
	}
	return Exists
}
