package sim

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
)

func TestSomeTrialsOfTheMovePass(t *testing.T) {
	r, err := run(t.Context(), t, Options{Seed: 1, Seeds: 5, Move: true, Scratch: t.TempDir()})
	require.NoError(t, err)
	assert.Equal(t, check.Pass, r.Verdict, r.Sentence)
	assert.Len(t, r.Reached, len(moveDueWithin))
	assert.Positive(t, r.Events, r.Sentence)
}

func TestALongRunOfMovesMustCrashALeaderInEveryState(t *testing.T) {
	counts := map[string]int{countMoves: 1}
	for state := range moveDueWithin {
		counts[string(state)] = 1
	}
	missed := leaderCrashed(leavingOpen)
	delete(counts, string(missed))
	var r Result
	for range moveDueWithin[missed] {
		r.Add(Bubble{Report: check.Report{Verdict: check.Pass, Counts: counts}})
	}
	r.Conclude()
	assert.Contains(t, r.Sentence, "FAIL no seed reached: leader crashed in: Leaving, gate open;")
}

func TestTheHistoryOfAMoveIsJudgedByWhatClientsSaw(t *testing.T) {
	read := func(h *moveHistory, value string) {
		h.read(h.now(), "k", value)
		h.saw(value)
	}
	for name, c := range map[string]struct {
		then    func(*moveHistory)
		finding string
	}{
		"a lost write":               {func(h *moveHistory) { h.accepted(h.write("k", "a", "b")); read(h, "a") }, "no order explains a read of a"},
		"two successors":             {func(h *moveHistory) { h.accepted(h.write("k", "a", "b")); h.accepted(h.write("k", "a", "c")) }, "not linearizable"},
		"a refused write is stored":  {func(h *moveHistory) { h.refused(h.write("k", "a", "b")); read(h, "b") }, "although that write was refused"},
		"a key vanishes":             {func(h *moveHistory) { read(h, absent) }, "no order explains a read of absent"},
		"an unknown write is undone": {func(h *moveHistory) { h.write("k", "a", "b"); read(h, "b"); read(h, "a") }, "not linearizable"},
		"an unknown write is late":   {func(h *moveHistory) { h.write("k", "a", "b"); read(h, "a"); read(h, "b") }, ""},
		"an unknown write is lost":   {func(h *moveHistory) { h.write("k", "a", "b"); h.write("k", "a", absent); read(h, "a") }, ""},
		"two unknown deletions":      {func(h *moveHistory) { h.write("k", "a", absent); h.write("k", "a", absent); read(h, absent) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			h := newMoveHistory()
			h.accepted(h.write("k", absent, "a"))
			c.then(h)
			if c.finding == "" {
				assert.NoError(t, h.judge())
			} else {
				assert.ErrorContains(t, h.judge(), c.finding)
			}
		})
	}
}
