package peerport

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWhoLooksForAnotherDirectoryMustBeKnown(t *testing.T) {
	node := func(incarnation string, knows string) *Port {
		return &Port{config: Config{Incarnation: incarnation, IncarnationOf: func(string) string { return knows }}}
	}
	for name, c := range map[string]struct {
		caller, called *Port
		refused        error
	}{
		"members":                      {node("A", "B"), node("B", "A"), nil},
		"both new":                     {node("A", ""), node("B", ""), nil},
		"the called was replaced":      {node("A", "old"), node("B", "A"), nil},
		"the caller was replaced":      {node("A", "B"), node("B", "old"), nil},
		"a new one calls a former one": {node("A", ""), node("B", "old"), nil},
		"a former one calls a new one": {node("old", "other"), node("B", ""), errMistaken},
		"a node of another cluster":    {node("other A", "other B"), node("B", "A"), errMistaken},
		"and the other way round":      {node("A", "B"), node("other B", "other A"), errMistaken},
	} {
		assert.ErrorIs(t, c.called.recognize("a", []string{protocolRaft, c.caller.mark("b", "")}), c.refused, name)
	}
	assert.NoError(t, node("B", "A").recognize("a", []string{protocolRaft}), "v0.1.0")
}

func TestOnlyTheIncarnationThatACallerNamesAnswers(t *testing.T) {
	caller := &Port{config: Config{Incarnation: "A"}}
	for _, knows := range []string{"A", ""} {
		called := &Port{config: Config{Incarnation: "B", IncarnationOf: func(string) string { return knows }}}
		assert.NoError(t, called.recognize("a", []string{protocolRaft, caller.mark("b", "B")}))
		assert.ErrorIs(t, called.recognize("a", []string{protocolRaft, caller.mark("b", "other")}), errMistaken)
	}
}

func TestAnUnknownCallerIsHeardOnlyWithoutALeaderAndByTheRightIncarnation(t *testing.T) {
	leaderless := true
	p := &Port{config: Config{Incarnation: "B", Leaderless: func() bool { return leaderless }}}
	assert.True(t, p.mayHaveJoined([]string{protocolRaft, p.mark("b", "B")}))
	assert.False(t, p.mayHaveJoined([]string{protocolRaft, p.mark("b", "other")}))
	assert.False(t, p.mayHaveJoined([]string{protocolRaft}))
	leaderless = false
	assert.False(t, p.mayHaveJoined([]string{protocolRaft, p.mark("b", "B")}))
}
