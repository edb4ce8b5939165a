package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func outcomes(results []Result) []Outcome {
	var all []Outcome
	for _, result := range results {
		all = append(all, result.Outcome)
	}
	return all
}

func TestMembersNeedTheirLevel(t *testing.T) {
	m := lively(t)
	before := snapshotOf(t, m)
	require.EqualValues(t, LevelFirst, m.Level())
	results := m.Apply(entry(7, 4,
		Command{Op: OpMember, Node: "n3", Incarnation: "i3", Address: "h3:1"}, Command{Op: OpForget, Node: "n2"})).([]Result)
	assert.Equal(t, []Outcome{Early, Early}, outcomes(results))
	assert.Equal(t, map[string]Member{"n1": {Incarnation: "i1"}, "n2": {Incarnation: "i2"}}, m.Members())
	assert.Equal(t, byte(LevelFirst), before[len(snapshotMagic)], "what v0.1.0 reads")
	assert.Equal(t, byte(LevelFirst), snapshotOf(t, m)[len(snapshotMagic)])
}

func TestMembersComeAndGo(t *testing.T) {
	m := lively(t)
	results := m.Apply(entry(7, 4,
		Command{Op: OpLevel, Level: LevelMembers},
		Command{Op: OpLevel, Level: LevelFirst},
		Command{Op: OpMember, Node: "n3", Address: "h3:1", Nonvoter: true},
		Command{Op: OpMember, Node: "n3", Incarnation: "i3", Address: "h3:2"},
		Command{Op: OpMember, Node: "n3", Incarnation: "wiped", Address: "h3:3"},
		Command{Op: OpMember, Node: "n3", Address: "h3:4"},
		Command{Op: OpMember, Node: "n1", Incarnation: "i1", Address: "h1:2"},
		Command{Op: OpForget, Node: "n2"},
		create(9, "late"),
		Command{Op: OpMember, Node: "n2", Incarnation: "new", Address: "h2:1"},
	)).([]Result)
	assert.Equal(t, []Outcome{Accepted, Accepted, Accepted, Accepted, Exists, Exists, Accepted, Accepted, Accepted, Accepted}, outcomes(results))
	want := map[string]Member{
		"n1": {Incarnation: "i1", Address: "h1:2"},
		"n2": {Incarnation: "new", Address: "h2:1"},
		"n3": {Incarnation: "i3", Address: "h3:2"},
	}
	assert.Equal(t, want, m.Members())
	assert.EqualValues(t, LevelMembers, m.Level())

	snapshot := snapshotOf(t, m)
	copied := restored(t, Options{}, snapshot)
	assert.Equal(t, want, copied.Members())
	assert.EqualValues(t, LevelMembers, copied.Level())
	require.Equal(t, snapshot, snapshotOf(t, copied))
	_, hash := m.Hash()
	_, same := copied.Hash()
	assert.Equal(t, hash, same)
	copied.Apply(entry(8, 4, Command{Op: OpForget, Node: "n3"}))
	_, other := copied.Hash()
	assert.NotEqual(t, hash, other)
	_, known := copied.Member("n3")
	assert.False(t, known)
}

func TestForgettingAMemberEndsItsSession(t *testing.T) {
	m := opened(t)
	m.Apply(entry(2, 1, Command{Op: OpLevel, Level: LevelMembers}))
	node := m.capture().sessions[0].node
	results := m.Apply(entry(3, 1, Command{Op: OpForget, Node: node}, create(1, "late"))).([]Result)
	assert.Equal(t, []Outcome{Accepted, Ended}, outcomes(results))
}

func TestLevelsBeyondThisVersionStopIt(t *testing.T) {
	m := lively(t)
	assert.PanicsWithValue(t, decodePanicMessage(entry(7, 4), func() error {
		_, err := decodeCommand(AppendCommand(nil, &Command{Op: OpLevel, Level: LevelNewest + 1}), &Command{})
		return err
	}()), func() { m.Apply(entry(7, 4, Command{Op: OpLevel, Level: LevelNewest + 1})) })

	snapshot := snapshotOf(t, m)
	snapshot[len(snapshotMagic)] = LevelNewest + 1
	require.ErrorContains(t, New(Options{}).Restore(readCloser(snapshot)), "use a version at least as new")
}
