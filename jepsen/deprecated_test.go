//test:extended

package jepsen

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/ledger"
	"github.com/leasehold/leasehold/jepsen/report"
)

func TestDeprecatedFunctionsAddEntriesAndWriteThePage(t *testing.T) {
	dir, began := t.TempDir(), time.Now()
	path := filepath.Join(dir, "ledger.jsonl")
	require.NoError(t, os.WriteFile(filepath.Join(dir, historyFile), []byte("{}\n"), 0o644))
	require.NoError(t, report.WriteJSON(dir, specFile, Spec{}))
	require.NoError(t, report.WriteJSON(dir, report.ResultsFile, report.Results{Run: report.Run{Began: began}, Report: check.Report{Verdict: check.Pass, Sentence: "PASS"}}))

	require.NoError(t, EnterInLedger(path, ledger.Run, Outcome{Dir: dir, Figures: Figures{ledger.Heals: 2}}))
	require.NoError(t, EnterUndoneInLedger(path, ledger.Run, Spec{}, began, errors.New("no disk")))
	require.NoError(t, EnterTrialsInLedger(path, Spec{}, nil))
	require.NoError(t, EnterTrialsInLedger(path, Spec{Seed: 7}, []Trial{{Began: began, Seed: 8, Caught: true}}))
	require.NoError(t, EnterSimulationInLedger(path, ledger.Entry{Time: began, Verdict: check.Pass, Sentence: "PASS"}))

	entries, err := ledger.Read(path)
	require.NoError(t, err)
	require.Len(t, entries, 4)
	assert.Equal(t, Figures{ledger.Heals: 2}, entries[0].Figures)
	assert.Equal(t, "failed with an error: no disk", entries[1].Sentence)
	assert.EqualValues(t, 7, entries[2].Seed)
	assert.Equal(t, ledger.Sim, entries[3].Kind)
	assert.FileExists(t, filepath.Join(dir, "LEDGER.md"))
}
