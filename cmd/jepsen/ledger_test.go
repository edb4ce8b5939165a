package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/ledger"
)

func TestAPageThatWasNotGeneratedIsReplacedOnlyByForce(t *testing.T) {
	dir := t.TempDir()
	path, page := filepath.Join(dir, ledger.File), filepath.Join(dir, ledger.Page)
	generate := func(flags ...string) error {
		c := ledgerCommand()
		c.SetArgs(append(flags, "--dir", dir))
		return c.Execute()
	}
	require.NoError(t, os.WriteFile(path, nil, 0o644))
	require.NoError(t, os.WriteFile(page, []byte("# Ledger\n\nmy accounts\n"), 0o644))
	assert.ErrorContains(t, checkLedger(path), "--force")
	require.ErrorContains(t, generate(), "--force")
	require.NoError(t, generate("--force"))
	assert.NoError(t, generate())
	assert.NoError(t, checkLedger(path))
}

func TestAFileThatIsNoLedgerIsRefusedBeforeTheWork(t *testing.T) {
	path := filepath.Join(t.TempDir(), ledger.File)
	require.NoError(t, os.WriteFile(path, []byte("notes\n"), 0o644))
	assert.ErrorContains(t, checkLedger(path), "corrupt or not a ledger")
}
