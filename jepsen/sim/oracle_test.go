package sim

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
)

func TestTheOracleRejectsEachContradiction(t *testing.T) {
	key := trialKey("a")
	entry := func(index, term uint64, data string) []*raft.Log {
		return []*raft.Log{{Index: index, Term: term, Data: []byte(data)}}
	}
	create := func(value string) fsm.Command { return fsm.Command{Op: fsm.OpCreate, Key: key, Object: []byte(value)} }
	update := func(value string) fsm.Command { return fsm.Command{Op: fsm.OpUpdate, Key: key, Object: []byte(value)} }
	accepted := func(revision uint64) fsm.Result { return fsm.Result{Outcome: fsm.Accepted, Revision: revision} }
	members := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "a"}, {ID: "b"}, {ID: "c"}}})
	snapshot := &raft.InstallSnapshotRequest{Term: 2, LastLogIndex: 5}

	for want, contradict := range map[string]func(*oracle) error{
		"entry 5 in term 2 is": func(o *oracle) error { return o.stored(entry(5, 2, "other")) },
		"a was already leader": func(o *oracle) error { return o.sent("b", &raft.AppendEntriesRequest{Term: 2}) },
		"leader in the earlier term 2": func(o *oracle) error {
			return o.sent("a", &raft.AppendEntriesRequest{Term: 2, Entries: entry(6, 3, "")})
		},
		"the term before entry 5": func(o *oracle) error {
			return o.sent("a", &raft.AppendEntriesRequest{Term: 2, PrevLogTerm: 1, Entries: entry(5, 2, "")})
		},
		"the term of applied entry 5": func(o *oracle) error { return o.applied(entry(5, 3, "")[0]) },
		"only 1 of 3 voters": func(o *oracle) error {
			o.written("a", entry(6, 2, ""))
			o.written("a", entry(6, 2, ""))
			return o.durable(entry(6, 2, "")[0])
		},
		"missing the membership change": func(o *oracle) error { return o.snapshotTaken(5, 1) },
		"sent the snapshot up to":       func(o *oracle) error { return o.installed("b", snapshot) },
		"node reports the members":      func(o *oracle) error { return o.hasMembers([]cluster.Member{{ID: "a", Voter: true}}) },
		"the write that replaced a":     func(o *oracle) error { return o.wrote(nil, create("second holder"), accepted(11)) },
		"the revision of first is 11":   func(o *oracle) error { return o.wrote(nil, update("first"), accepted(11)) },
		"the revision of first is non":  func(o *oracle) error { return o.wrote(nil, update("first"), fsm.Result{}) },
		"written at revision 10":        func(o *oracle) error { return o.wrote(nil, update("other"), accepted(10)) },
		"already seen revision 10":      func(o *oracle) error { return o.wrote(o.known(), update("other"), accepted(9)) },
		"is missing revision 10":        func(o *oracle) error { return o.read(o.known(), new(fsm.State)) },
		"12 followed revision 10":       func(o *oracle) error { return o.watched(10, fsm.Event{Revision: 12}) },
	} {
		o := newOracle()
		require.NoError(t, o.applied(&raft.Log{Index: 4, Term: 2, Type: raft.LogConfiguration, Data: members}))
		require.NoError(t, o.stored(entry(5, 2, "first")))
		require.NoError(t, o.sent("a", &raft.AppendEntriesRequest{Term: 2, PrevLogTerm: 2, Entries: entry(5, 2, "first")}))
		require.NoError(t, o.applied(entry(5, 2, "first")[0]))
		require.NoError(t, o.installed("b", snapshot))
		require.NoError(t, o.installed("b", snapshot))
		require.NoError(t, o.wrote(nil, create("first"), accepted(10)))
		assert.ErrorContains(t, contradict(o), want)
	}
}

func TestAQuorumMustHoldForAnUndecidedChangeOfMembers(t *testing.T) {
	a, b, c := &instance{nodeID: "a"}, &instance{nodeID: "b"}, &instance{nodeID: "c"}
	o := newOracle()
	o.begin([]*instance{a, b, c})
	assert.True(t, o.quorum([]*instance{a, c}))
	assert.False(t, o.quorum([]*instance{a, {nodeID: "c", incarnation: "other"}}))

	withoutC := raft.EncodeConfiguration(raft.Configuration{Servers: o.members[:2]})
	require.NoError(t, o.stored([]*raft.Log{{Index: 5, Term: 2, Type: raft.LogConfiguration, Data: withoutC}}))
	assert.False(t, o.quorum([]*instance{a, c}))
	assert.False(t, o.removed(c.server()))

	require.NoError(t, o.applied(&raft.Log{Index: 5, Term: 3}))
	assert.True(t, o.quorum([]*instance{a, c}), "another entry took its place")
}
