package fsm

import (
	"bytes"

	"github.com/hashicorp/raft"
)

// Mark is a machine's state right after one log entry, at which every machine takes a mark. Marks can be compared
// between machines. Other states need not be comparable: machines cut the log into different batches, and publish a
// state only at the end of a batch.
type Mark struct {
	Index    uint64
	snapshot *snapshot
}

// newMark drops the history from s. The hash does not cover it, and it would stay in memory until the next mark.
func newMark(index uint64, s *snapshot) *Mark {
	view := *s.view
	view.window = window{}
	s.view = &view
	return &Mark{index, s}
}

// MarkCommand returns the command that makes every machine take a mark, if it is the only command of its entry. It changes nothing:
// versions without marks take it for an OpCompact that forgets nothing.
func MarkCommand() Command { return Command{Op: OpCompact} }

// Hash returns the digest that Machine.Hash would have returned at the mark. It reads everything that was stored then.
func (m *Mark) Hash() uint64 { return m.snapshot.hash() }

// Mark returns this machine's last mark, nil before the first. A mark keeps everything that was stored then in memory.
func (m *Machine) Mark() *Mark { return m.mark.Load() }

// TakeMark is Mark, but the machine forgets the mark, so that its memory is free once the caller is done with it.
func (m *Machine) TakeMark() *Mark { return m.mark.Swap(nil) }

// marks reports whether machines take a mark at an entry.
func marks(log *raft.Log) bool {
	return log.Type == raft.LogCommand && bytes.Equal(log.Data, markEntry)
}

var markEntry = func() []byte {
	command := MarkCommand()
	return AppendCommand([]byte{EntryHeader}, &command)
}()
