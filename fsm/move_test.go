package fsm

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEachPhaseOfAMoveSurvivesASnapshot(t *testing.T) {
	m, session, index := New(Options{}), SessionID{1}, uint64(1)
	m.Apply(entry(index, 1, Command{Op: OpOpenSession, Session: session, Node: "n1"}, Command{Op: OpLevel, Level: LevelMove}))
	apply := func(c Command, to ...*Machine) Outcome {
		index++
		c.Session, c.Seq = session, index
		for _, other := range to {
			defer other.Apply(entry(index, 1, c))
		}
		return m.Apply(entry(index, 1, c)).([]Result)[0].Outcome
	}
	copied := &Object{Key: Key{"leases", "ns", "a"}, UID: "u", Revision: 7_000_000, Created: 5, Data: []byte("from etcd")}
	renew := Command{Op: OpUpdate, Key: copied.Key, Object: []byte("renewed"), Expect: Expect{Revision: copied.Revision}}
	for _, step := range []struct {
		next   Move
		copies []*Object
		write  Outcome
	}{
		{Move{Phase: Relay, Epoch: 1, Cursor: copied.Revision}, []*Object{copied}, Moved},
		{Move{Phase: Own, Epoch: 1, Base: 1e12}, nil, Accepted}, // the copy has kept its revision
		{Move{Phase: Leaving, Epoch: 1, Base: 1e12}, nil, Moved},
		{Move{Phase: Away, Epoch: 2}, []*Object{{Key: copied.Key}}, Moved},
	} {
		expect := m.State().Revision()
		if step.next.Phase == Leaving {
			expect = m.State().Move().Revision
		}
		require.Equal(t, Accepted, apply(MoveCommand(expect, step.next, step.copies)), step.next.Phase)
		other := restored(t, Options{}, snapshotOf(t, m))
		assert.Equal(t, step.next.Phase, other.State().Move().Phase)
		assert.Equal(t, step.write, apply(renew, other), step.next.Phase)
		_, want := m.Hash()
		_, got := other.Hash()
		assert.Equal(t, want, got, step.next.Phase)
		assert.Equal(t, snapshotOf(t, m), snapshotOf(t, other), step.next.Phase)
	}

	var dump bytes.Buffer
	require.NoError(t, Dump(&dump, m.State(), m.State().Revision(), 1, 1))
	assert.EqualValues(t, LevelMove, restored(t, Options{}, dump.Bytes()).Level(), "a recovered cluster shuts earlier versions out")
}
