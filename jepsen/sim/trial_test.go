package sim

import (
	"bytes"
	"context"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/jepsen/check"
)

func TestSomeTrialsPass(t *testing.T) {
	scratch := t.TempDir()
	r, err := run(t.Context(), t, Options{Seed: 1, Seeds: 12, Scratch: scratch})
	require.NoError(t, err)
	assert.Equal(t, check.Pass, r.Verdict, r.Sentence)
	assert.Equal(t, 12, r.Bubbles)
	for _, count := range []int{r.Operations, r.Events, r.Elections, r.Restarts, r.Snapshots, len(r.Faults)} {
		assert.Positive(t, count, r.Sentence)
	}
	left, err := os.ReadDir(scratch)
	require.NoError(t, err)
	assert.Empty(t, left)
}

// firstFailure returns the sentence and the trace of the first trial that fails with nodes that tamper has changed.
func firstFailure(t *testing.T, change func(*trialPlan), tamper func(*cluster.Config)) (sentence, trace string) {
	var kept bytes.Buffer
	o := Options{Nodes: 3, Scratch: t.TempDir(), Keep: func(_ Bubble, r Remains) error {
		kept.Reset()
		return r.WriteLogs(&kept)
	}}
	for seed := range uint64(100) {
		trial := newTrial(seed, o)
		change(&trial.plan)
		trial.tamper = tamper
		b, err := trial.bubble(t, o)
		require.NoError(t, err)
		if b.Report.Verdict == check.Broken {
			return b.Report.Sentence, kept.String()
		}
	}
	require.FailNow(t, "all trials pass")
	return "", ""
}

func TestATrialFindsAStuckNodeAndKeepsItsTrace(t *testing.T) {
	sentence, trace := firstFailure(t, func(p *trialPlan) { p.Files = false }, func(config *cluster.Config) {
		config.Dial = func(context.Context, string) (net.Conn, error) { return nil, errRefused }
	})
	assert.Contains(t, sentence, "is stuck")
	assert.Contains(t, trace, "plan {Seed:0 ")
	assert.Contains(t, trace, "FAIL "+sentence)
}

func TestAPowerLossTakesWhatWasNotSynced(t *testing.T) {
	sentence, _ := firstFailure(t, func(p *trialPlan) {
		p.Files, p.Faults, p.FaultEvery = true, []fault{powerLossOfAll}, time.Second
	}, func(config *cluster.Config) {
		config.Simulation.SyncSegment = func(*os.File) error { return nil }
	})
	assert.NotEmpty(t, sentence)
}

func TestTheClusterSurvivesEachAccident(t *testing.T) {
	o := Options{Nodes: 3, Scratch: t.TempDir()}
	for _, kind := range slices.Compact(slices.Concat(accidents, finalAccidents)) {
		trial := newPlainTrial(1, o)
		trial.limits = cluster.Config{}
		trial.plan = trialPlan{
			Nodes: 3, Grown: true, Accidents: []accident{growth, kind}, Round: time.Second, Faults: []fault{kill},
			FaultEvery: time.Second, CallEvery: 100 * ms, Downtime: 50 * ms, Link: ms, Sync: ms, Snapshot: ms,
		}
		b, err := trial.bubble(t, o)
		require.NoError(t, err)
		assert.Equal(t, check.Pass, b.Report.Verdict, "%s: %s", kind, b.Report.Sentence)
		assert.Positive(t, b.Report.Counts[string(kind)], kind)
	}
}

func TestATrialFindsAHealthyNodeThatExits(t *testing.T) {
	sentence, _ := firstFailure(t, func(p *trialPlan) { p.Files = false }, func(config *cluster.Config) {
		exit := config.Exit
		time.AfterFunc(time.Second, func() { exit(cluster.ErrWiped) })
	})
	assert.Contains(t, sentence, "exited although it is healthy")
}

// misreading changes each value before it applies it.
type misreading struct{ raft.BatchingFSM }

func (m misreading) ApplyBatch(entries []*raft.Log) []any {
	entries = slices.Clone(entries)
	for i, entry := range entries {
		entries[i] = new(*entry)
		entries[i].Data = bytes.ReplaceAll(entry.Data, []byte("write-"), []byte("wrong-"))
	}
	return m.BatchingFSM.ApplyBatch(entries)
}

func TestATrialFindsAReplicaThatDiffers(t *testing.T) {
	sentence, _ := firstFailure(t, func(p *trialPlan) { p.Files = false }, func(config *cluster.Config) {
		if wrap := config.Simulation.Wrap; config.ID == "node-2" {
			config.Simulation.Wrap = func(machine *fsm.Machine, parts *cluster.RaftParts) {
				parts.Machine = misreading{parts.Machine.(raft.BatchingFSM)}
				wrap(machine, parts)
			}
		}
	})
	assert.Regexp(t, "the state hash|the value written at revision", sentence)
}

func TestALongRunMustReachEveryRareState(t *testing.T) {
	conclude := func(trials int, without rareState) Result {
		counts := map[string]int{countTrials: 1}
		for state := range dueWithin {
			counts[string(state)] = 1
		}
		delete(counts, string(without))
		var r Result
		for range trials {
			r.Add(Bubble{Report: check.Report{Verdict: check.Pass, Counts: counts}})
		}
		r.Conclude()
		return r
	}
	due := dueWithin[commandRepeated]
	assert.Equal(t, check.Pass, conclude(due, "").Verdict)
	assert.Equal(t, check.Pass, conclude(due-1, commandRepeated).Verdict)
	blind := conclude(due, commandRepeated)
	assert.Equal(t, check.Invalid, blind.Verdict)
	assert.Contains(t, blind.Sentence, "FAIL no seed reached these required states: command repeated in the log;")
}

func TestWritesApplyOnceWhileSessionsAreRevertedAndEnded(t *testing.T) {
	o := Options{Nodes: 3, Scratch: t.TempDir()}
	trial := newPlainTrial(1, o)
	trial.limits = cluster.Config{}
	trial.plan = trialPlan{
		Nodes: 3, Rounds: 1, Round: 10 * time.Second, Faults: []fault{sessionRevert, sessionRevert, sessionEnd},
		FaultEvery: 100 * ms, CallEvery: 100 * ms, Downtime: 50 * ms, Link: ms, Sync: ms, Snapshot: ms,
	}
	b, err := trial.bubble(t, o)
	require.NoError(t, err)
	assert.Equal(t, check.Pass, b.Report.Verdict, b.Report.Sentence)
}
