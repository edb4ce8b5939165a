package main

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/ledger"
)

func TestRunsThatCannotBeDoneAreEnteredAndEndAMatrixWhenThereAreSeveralInARow(t *testing.T) {
	dir := t.TempDir()
	ledgerPath := filepath.Join(dir, ledger.File)
	root := rootCommand()
	root.SetArgs([]string{"matrix", "--bin", "/bin/false", "--mode", "proxy", "--time-limit", "1s", "--out", filepath.Join(dir, "store"), "--ledger", ledgerPath})
	require.Error(t, root.ExecuteContext(t.Context()))

	entries, err := ledger.Read(ledgerPath)
	require.NoError(t, err)
	require.Len(t, entries, maxFailedInARow)
	for _, e := range entries {
		assert.Equal(t, check.Invalid, e.Verdict)
		assert.Contains(t, e.Sentence, "failed with an error")
	}
}
