package store

import (
	"context"
	"errors"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
)

var key = fsm.Key{Resource: "leases", Namespace: "ns", Name: "a"}

// lagging is a node over a real state machine. Its own state stays old until a barrier or a wait brings it up to date.
type lagging struct {
	machine  *fsm.Machine
	state    *fsm.State
	index    uint64
	barriers int
	lost     error // returned by all calls that need a quorum
}

func newLagging(t *testing.T) *lagging {
	n := &lagging{machine: fsm.New(fsm.Options{TailEvents: 100, TailBytes: 1 << 20})}
	n.apply(fsm.Command{Op: fsm.OpOpenSession, Session: fsm.SessionID{1}, Node: "one"})
	n.state = n.machine.State()
	require.NotNil(t, n.state)
	return n
}

func (n *lagging) apply(command fsm.Command) any {
	n.index++
	entry := fsm.AppendCommand([]byte{fsm.EntryHeader}, &command)
	return n.machine.Apply(&raft.Log{Index: n.index, Term: 1, Type: raft.LogCommand, Data: entry})
}

func (n *lagging) Propose(_ context.Context, command fsm.Command) (fsm.Result, error) {
	if n.lost != nil {
		return fsm.Result{}, n.lost
	}
	command.Session, command.Seq = fsm.SessionID{1}, n.index
	return n.apply(command).([]fsm.Result)[0], nil
}

func (n *lagging) Barrier(context.Context) error {
	n.barriers++
	if n.lost == nil {
		n.state = n.machine.State()
	}
	return n.lost
}

func (n *lagging) WaitRevision(ctx context.Context, revision uint64) error {
	err := n.machine.WaitRevision(ctx, revision)
	n.state = n.machine.State()
	return err
}

func (n *lagging) State() *fsm.State     { return n.state }
func (n *lagging) History() *fsm.History { return n.machine.History() }

// put stores data under key, whatever is there.
func put(data string) func(state *fsm.State) (fsm.Command, error) {
	return func(state *fsm.State) (fsm.Command, error) {
		present := state.Get(key)
		if present == nil {
			return fsm.Command{Op: fsm.OpCreate, Key: key, UID: "uid", Object: []byte(data)}, nil
		}
		return fsm.Command{
			Op: fsm.OpUpdate, Key: key, UID: present.UID, Object: []byte(data), Expect: fsm.Expect{Revision: present.Revision, UID: present.UID},
		}, nil
	}
}

func TestChangeFromAnOldStateIsDecidedAgain(t *testing.T) {
	node := newLagging(t)
	_, err := Change(t.Context(), node, put("first"))
	require.NoError(t, err)
	require.Nil(t, node.State().Get(key), "the node lags")

	rounds := 0
	result, err := Change(t.Context(), node, func(state *fsm.State) (fsm.Command, error) {
		rounds++
		return put("second")(state)
	})
	require.NoError(t, err)
	assert.Equal(t, 2, rounds)
	assert.Zero(t, node.barriers, "a rejection brings the node up to date")
	stored := node.machine.State().Get(key)
	assert.Equal(t, "second", string(stored.Data))
	assert.Equal(t, result.Revision, stored.Revision)
}

func TestChangeEndsWithoutAWriteOnlyAfterABarrier(t *testing.T) {
	errMissing := errors.New("missing")
	for name, missing := range map[string]error{"nothing to do": nil, "refused": errMissing} {
		t.Run(name, func(t *testing.T) {
			node := newLagging(t)
			_, err := Change(t.Context(), node, put("first"))
			require.NoError(t, err)
			var seen *fsm.Object
			_, err = Change(t.Context(), node, func(state *fsm.State) (fsm.Command, error) {
				if seen = state.Get(key); seen == nil {
					return fsm.Command{}, missing
				}
				return fsm.Command{}, nil
			})
			require.NoError(t, err)
			assert.NotNil(t, seen)
			assert.Equal(t, 1, node.barriers)
		})
	}
}

func TestChangeWithoutAQuorumReturnsTheNodesError(t *testing.T) {
	node := newLagging(t)
	for _, lost := range []error{cluster.ErrUnavailable, cluster.ErrUnknownOutcome} {
		node.lost = lost
		_, err := Change(t.Context(), node, put("first"))
		assert.ErrorIs(t, err, lost)
		_, err = Newest(t.Context(), node)
		assert.ErrorIs(t, err, lost)
	}
}

func TestOnceTellsWhereToLookAfterARefusal(t *testing.T) {
	node := newLagging(t)
	create, _ := put("first")(node.State())
	_, err := Once(t.Context(), node, create)
	require.NoError(t, err)
	result, err := Once(t.Context(), node, create)
	require.ErrorIs(t, err, ErrRefused)
	state, err := NotOlder(t.Context(), node, result.Revision)
	require.NoError(t, err)
	assert.Equal(t, "first", string(state.Get(key).Data))
}

func TestAtReturnsAnOldState(t *testing.T) {
	node := newLagging(t)
	first, err := Change(t.Context(), node, put("first"))
	require.NoError(t, err)
	_, err = Change(t.Context(), node, put("second"))
	require.NoError(t, err)
	state, err := At(t.Context(), node, first.Revision)
	require.NoError(t, err)
	assert.Equal(t, first.Revision, state.Revision())
	assert.Equal(t, "first", string(state.Get(key).Data))

	_, err = At(t.Context(), node, 0)
	assert.ErrorIs(t, err, fsm.ErrExpired)
}

func TestACopyOfAnotherStoreIsNeitherReadNorWritten(t *testing.T) {
	node := newLagging(t)
	node.apply(fsm.Command{Op: fsm.OpLevel, Level: fsm.LevelMove})
	copied := &fsm.Object{Key: key, UID: "u", Revision: 5, Created: 5, Data: []byte("copy")}
	moved, err := Once(t.Context(), node, fsm.MoveCommand(fsm.FirstRevision, fsm.Move{Phase: fsm.Relay}, []*fsm.Object{copied}))
	require.NoError(t, err)
	create := fsm.Command{Op: fsm.OpCreate, Key: key, UID: "v", Object: []byte("mine")}

	_, err = Once(t.Context(), node, create)
	assert.ErrorIs(t, err, ErrMoved, "at a node that has not heard of the move")
	_, err = Newest(t.Context(), node)
	assert.ErrorIs(t, err, ErrMoved)
	_, err = At(t.Context(), node, moved.Revision)
	assert.ErrorIs(t, err, ErrMoved)
	_, err = Change(t.Context(), node, func(*fsm.State) (fsm.Command, error) { return fsm.Command{}, errors.New("decided on the copy") })
	assert.ErrorIs(t, err, ErrMoved)
	assert.ErrorIs(t, err, cluster.ErrUnavailable)
	result, err := NewQuota(node, 1, func(*fsm.Object, *fsm.Command) bool { return false }).Propose(t.Context(), create)
	require.NoError(t, err)
	assert.Equal(t, fsm.Moved, result.Outcome, "a full store does not judge by the copy")
}
