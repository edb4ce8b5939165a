package main

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen"
)

func TestALedgerOfAnotherNameIsRefusedBeforeTheWork(t *testing.T) {
	path := filepath.Join(t.TempDir(), "night.jsonl")
	f := runFlags{spec: jepsen.Spec{Binary: "leasehold"}, ledger: path}
	require.EqualError(t, f.complete("leasehold"), "--ledger: the file must be named ledger.jsonl, not night.jsonl")
	f.ledger = filepath.Join(filepath.Dir(path), "ledger.jsonl")
	require.NoError(t, f.complete("leasehold"))

	c := simCommand()
	c.SetArgs([]string{"--ledger", path})
	assert.ErrorContains(t, c.Execute(), "the file must be named ledger.jsonl")
}
