package fsm

import (
	"bytes"

	"github.com/hashicorp/raft"
)

// Mark is a copy of the state for a hash check. Every member captures one at the same log index, right after a MarkCommand, and the members compare its hash.
// They cannot compare their current states, because each member applies the log in different batches and exposes only the state after each batch.
type Mark struct {
	Index    uint64
	snapshot *snapshot
}

// newMark returns a Mark for the snapshot s. It drops the watch history from s, because the hash does not cover the history and the Mark would keep it in
// memory.
func newMark(index uint64, s *snapshot) *Mark {
	view := *s.view
	view.window = window{}
	s.view = &view
	return &Mark{index, s}
}

// MarkCommand returns the command that makes every member capture a Mark for a hash check. It must be the only command in its log entry. It does not change the
// state, and it is safe for older versions, which apply it as an OpCompact that discards nothing.
func MarkCommand() Command { return Command{Op: OpCompact} }

// Hash returns the digest that Machine.Hash would have returned at m.Index. It reads every object in the captured state.
func (m *Mark) Hash() uint64 { return m.snapshot.hash() }

// Mark returns the machine's latest Mark, or nil if there is none. A Mark keeps all objects of its state in memory.
func (m *Machine) Mark() *Mark { return m.mark.Load() }

// TakeMark returns the latest Mark and clears it in the machine, so that its memory can be freed once the caller is done.
func (m *Machine) TakeMark() *Mark { return m.mark.Swap(nil) }

func isHashCheckEntry(log *raft.Log) bool {
	return log.Type == raft.LogCommand && bytes.Equal(log.Data, hashCheckEntry)
}

// hashCheckEntry is the encoded log entry that makes every member capture a copy of its state (a Mark) to compare hashes. It contains only MarkCommand.
var hashCheckEntry = func() []byte {
	command := MarkCommand()
	return AppendCommand([]byte{EntryHeader}, &command)
}()
