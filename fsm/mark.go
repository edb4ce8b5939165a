package fsm

import (
	"bytes"

	"github.com/hashicorp/raft"
)

// Mark is the state captured right after a MarkCommand was applied, for consistency checks between members. Every member captures it at the
// same log index. Other published states may have no counterpart on another member, because members batch log entries differently.
type Mark struct {
	Index    uint64
	snapshot *snapshot
}

// newMark returns a Mark for s without the history, which is not hashed and would otherwise stay in memory until the next Mark.
func newMark(index uint64, s *snapshot) *Mark {
	view := *s.view
	view.window = window{}
	s.view = &view
	return &Mark{index, s}
}

// MarkCommand returns the command that makes every machine capture a Mark. It must be the only command in its log entry. It does not change
// the state: older versions apply it as an OpCompact that discards nothing.
func MarkCommand() Command { return Command{Op: OpCompact} }

// Hash returns the digest that Machine.Hash would have returned at m.Index. It reads every object in the captured state.
func (m *Mark) Hash() uint64 { return m.snapshot.hash() }

// Mark returns the machine's latest Mark, or nil if there is none. A Mark keeps all objects of its state in memory.
func (m *Machine) Mark() *Mark { return m.mark.Load() }

// TakeMark returns the latest Mark and clears it in the machine, so that its memory can be freed once the caller is done.
func (m *Machine) TakeMark() *Mark { return m.mark.Swap(nil) }

// isMarkEntry reports whether a log entry consists of exactly one MarkCommand.
func isMarkEntry(log *raft.Log) bool {
	return log.Type == raft.LogCommand && bytes.Equal(log.Data, markEntry)
}

var markEntry = func() []byte {
	command := MarkCommand()
	return AppendCommand([]byte{EntryHeader}, &command)
}()
