package jepsen

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/report"
)

// judged returns the outcome of a run that broke a guarantee, or of one that passed if the guarantee is "".
func judged(guarantee string) Outcome {
	if guarantee == "" {
		return Outcome{Report: check.Report{Verdict: check.Pass}}
	}
	return Outcome{Report: check.Report{Verdict: check.Broken, Results: []check.Result{{Findings: []check.Finding{{Guarantee: guarantee, Verdict: check.Broken}}}}}}
}

func TestMinimizeLeavesWhatItTakesToBreakTheSameGuarantee(t *testing.T) {
	runs := 0
	m := &minimizer{
		tries: 2, options: Options{Out: io.Discard}, broken: []string{"O5"},
		run: func(_ context.Context, s Spec, _ Options) (Outcome, error) {
			runs++
			if runs%2 == 1 {
				return judged(""), nil // every second run fails to reproduce it
			}
			has := func(i int) bool { return s.Only == nil || slices.Contains(s.Only, i) }
			switch {
			case slices.Contains(s.Workloads, "register") && has(3) && has(7) && s.Clients >= 8:
				return judged("O5"), nil
			case len(s.Only) == 1:
				return judged("W3"), nil // another guarantee
			}
			return judged(""), nil
		},
	}
	m.best.Spec = Spec{Workloads: []string{"watch", "register", "list"}, Clients: 40, Rate: 400}
	require.NoError(t, m.all(t.Context(), []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10}))
	assert.Equal(t, []string{"register"}, m.best.Spec.Workloads)
	assert.Equal(t, []int{3, 7}, m.best.Spec.Only)
	assert.Equal(t, 10, m.best.Spec.Clients)
	assert.Equal(t, []string{"O5"}, brokenGuarantees(m.best.Outcome.Report))
}

func TestARunOnAnothersClusterCanBeMadeSmaller(t *testing.T) {
	dir := t.TempDir()
	s := fine()
	s.Binary, s.Nemesis, s.Remote = "", nil, &Remote{URLs: []string{"https://127.0.0.1:1"}}
	require.NoError(t, report.WriteJSON(dir, specFile, s))
	require.NoError(t, report.WriteJSON(dir, factsFile, facts{Nodes: []string{"n1"}, Prefix: "a"}))
	file, err := os.Create(filepath.Join(dir, historyFile))
	require.NoError(t, err)
	recorder := history.NewRecorder(file, func(history.Event) {})
	recorder.Record(history.Event{Process: "1", Type: history.Invoke, F: history.Create, Node: "n1", Request: &history.Request{Key: "a/x", ID: "w1"}})
	recorder.Record(history.Event{Process: "1", Type: history.OK, Answer: &history.Answer{Code: 201, Malformed: "no resourceVersion"}})
	require.NoError(t, errors.Join(recorder.Flush(), file.Close()))

	m, entries, err := newMinimizer(dir, 1, Options{Out: io.Discard, Token: "secret"})
	require.NoError(t, err)
	assert.Empty(t, entries)
	assert.Equal(t, []string{"V1"}, m.broken)
	m.run = func(_ context.Context, s Spec, _ Options) (Outcome, error) {
		assert.Equal(t, "secret", s.Remote.Token)
		return judged("V1"), nil
	}
	require.NoError(t, m.all(t.Context(), entries))
	assert.Equal(t, 1, m.best.Spec.Clients)
}

func TestMinimizeEndsWhereNoFaultIsNeeded(t *testing.T) {
	m := &minimizer{
		tries: 1, options: Options{Out: io.Discard}, broken: []string{"L5"},
		run: func(context.Context, Spec, Options) (Outcome, error) { return judged("L5"), nil },
	}
	m.best.Spec = Spec{Workloads: []string{"list"}, Clients: 4, Rate: 40}
	require.NoError(t, m.all(t.Context(), []int{0, 1, 2}))
	assert.Empty(t, m.best.Spec.Only)
	assert.NotNil(t, m.best.Spec.Only, "none is not the same as all")
	assert.Equal(t, 1, m.best.Spec.Clients)
}
