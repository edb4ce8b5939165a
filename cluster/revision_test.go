package cluster

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/fsm"
)

func TestRaisingTheRevisionChangesNothingElse(t *testing.T) {
	const next = 1 << 50
	for name, record := range map[string]*fsm.Move{"without a migration": nil, "after a migration": {Epoch: 2, Cursor: 70, Last: 60, Base: 5000}} {
		t.Run(name, func(t *testing.T) {
			machine, index, session := fsm.New(fsm.Options{}), uint64(0), fsm.SessionID{1}
			apply := func(commands ...fsm.Command) {
				entry := []byte{fsm.EntryHeader}
				for _, command := range commands {
					entry = fsm.AppendCommand(entry, &command)
				}
				index++
				machine.Apply(&raft.Log{Index: index, Term: 1, Data: entry})
			}
			write := func(command fsm.Command) {
				command.Session, command.Seq = session, index
				apply(command)
			}
			apply(fsm.Command{Op: fsm.OpLevel, Level: fsm.LevelMove}, fsm.Command{Op: fsm.OpOpenSession, Session: session, Node: "a"})
			if record != nil {
				write(fsm.MoveCommand(machine.State().Revision(), *record, nil))
			}
			outdated, key := machine.State(), fsm.Key{Resource: "leases", Namespace: "default", Name: "held"}
			write(fsm.Command{Op: fsm.OpCreate, Key: key, UID: "uid"})
			before := machine.State()
			require.NotNil(t, before.Get(key))

			apply(raiseCommands(outdated, next)...)
			assert.Same(t, before, machine.State(), "a write in between")

			apply(raiseCommands(before, next)...)
			after := machine.State()
			assert.Greater(t, after.Revision(), uint64(next))
			assert.Equal(t, before.Len(), after.Len())
			assert.Equal(t, before.Get(key), after.Get(key))
			want, got := before.Move(), after.Move()
			assert.Equal(t, record != nil, got.Revision != 0)
			want.Revision, got.Revision = 0, 0
			assert.Equal(t, want, got)
			sessions, _, _ := machine.Sessions()
			assert.NotContains(t, sessions, revisionSession)
		})
	}
}
