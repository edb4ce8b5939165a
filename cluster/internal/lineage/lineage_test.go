package lineage

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/fsm"
)

func entry(index, term uint64, data string) *raft.Log {
	return &raft.Log{Index: index, Term: term, Data: []byte(data)}
}

// history is compacted up to entry 4, and committed up to entry 7 of 8.
func history(t *testing.T) History {
	log := raft.NewInmemStore()
	require.NoError(t, log.StoreLogs([]*raft.Log{entry(5, 2, "a"), entry(6, 4, "b"), entry(7, 4, "c"), entry(8, 4, "d")}))
	return History{Log: log, End: Point{Index: 7, Term: 4}}
}

func TestOnlyEntriesThatFitNoSingleHistoryConflict(t *testing.T) {
	for name, c := range map[string]struct {
		point Point
		want  Relation
	}{
		"nothing":                       {Point{}, Unknown},
		"the tip":                       {history(t).Tip(), Shared},
		"an earlier entry":              {PointOf(entry(5, 2, "a")), Shared},
		"an earlier entry without sum":  {Point{Index: 5, Term: 2}, Shared},
		"another term":                  {PointOf(entry(5, 3, "a")), Conflict},
		"a reused term":                 {PointOf(entry(7, 4, "x")), Conflict},
		"a no-op in a reused term":      {PointOf(&raft.Log{Index: 7, Term: 4, Type: raft.LogNoop}), Conflict},
		"compacted":                     {Point{Index: 3, Term: 2}, Unknown},
		"compacted, of a later term":    {Point{Index: 3, Term: 5}, Conflict},
		"replaces an uncommitted entry": {PointOf(entry(8, 5, "x")), Unknown},
		"later, of an earlier term":     {Point{Index: 9, Term: 3}, Conflict},
	} {
		assert.Equal(t, c.want, history(t).Compare(c.point), name)
	}
}

func TestAnAppendMayReplaceOnlyUncommittedEntries(t *testing.T) {
	contradicts := func(index, term uint64, entries ...*raft.Log) bool {
		return history(t).Contradicts(&raft.AppendEntriesRequest{PrevLogEntry: index, PrevLogTerm: term, Entries: entries})
	}
	assert.False(t, contradicts(0, 0))
	assert.False(t, contradicts(6, 4, entry(7, 4, "c"), entry(8, 5, "x")))
	assert.True(t, contradicts(6, 4, entry(7, 5, "c")))
	assert.True(t, contradicts(6, 4, entry(7, 4, "x")))
	assert.True(t, contradicts(6, 3))
}

func machineAfter(commands ...fsm.Command) *fsm.Machine {
	data := []byte{fsm.EntryHeader}
	for _, command := range commands {
		data = fsm.AppendCommand(data, &command)
	}
	machine := fsm.New(fsm.Options{})
	machine.Apply(&raft.Log{Index: 900, Term: keptTerms + 1, Data: data})
	return machine
}

func TestOnlyTheFirstClusterIDCounts(t *testing.T) {
	assert.Empty(t, Cluster(machineAfter()))
	assert.Equal(t, "first", Cluster(machineAfter(ClusterCommand("first"), ClusterCommand("second"))))
}

func TestRecordedTermsDecideForCompactedEntries(t *testing.T) {
	terms := TermsOf(machineAfter(
		TermCommand(Point{Index: 2, Term: 1, Leader: 11}), TermCommand(Point{Index: 10, Term: 2, Leader: 22}),
		TermCommand(Point{Index: 50, Term: 4, Leader: 44}), TermCommand(Point{Index: 800, Term: keptTerms + 1, Leader: 55}),
	))
	require.EqualValues(t, 55, terms.Applied.Leader)
	h := History{Log: raft.NewInmemStore(), End: terms.Applied, Terms: terms}
	for name, c := range map[string]struct {
		point Point
		want  Relation
	}{
		"a prefix":                   {Point{Index: 30, Term: 2, Leader: 22}, Shared},
		"a reused term":              {Point{Index: 30, Term: 2, Leader: 99}, Conflict},
		"a term that went on":        {Point{Index: 60, Term: 2, Leader: 22}, Conflict},
		"a term that had no leader":  {Point{Index: 30, Term: 3, Leader: 33}, Conflict},
		"a term of an older version": {Point{Index: 30, Term: 3}, Unknown},
		"a forgotten term":           {Point{Index: 5, Term: 1, Leader: 11}, Unknown},
		"a later term":               {Point{Index: 950, Term: keptTerms + 2, Leader: 66}, Unknown},
	} {
		assert.Equal(t, c.want, h.Compare(c.point), name)
	}
}
