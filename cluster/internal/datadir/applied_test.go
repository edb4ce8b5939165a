package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/lineage"
)

func TestACorruptOrForeignAppliedIndexIsIgnored(t *testing.T) {
	dir := t.TempDir()
	last := lineage.Point{Index: 1234, Term: 5, Leader: 77}
	assert.Zero(t, ReadApplied(dir, "A"))
	require.NoError(t, WriteApplied(dir, "A", lineage.Point{Index: 9, Term: 2}))
	require.NoError(t, WriteApplied(dir, "A", last))
	assert.Equal(t, last, ReadApplied(dir, "A"))
	assert.Zero(t, ReadApplied(dir, "B"))

	path := filepath.Join(dir, appliedFile)
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	released, err := os.ReadFile(filepath.Join("testdata", appliedFile))
	require.NoError(t, err)
	assert.Equal(t, string(released), string(data))
	for i := range data {
		data[i] ^= 1
		require.NoError(t, os.WriteFile(path, data, 0o600))
		assert.Zero(t, ReadApplied(dir, "A"), "byte %d", i)
		data[i] ^= 1
	}
}
