package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestACorruptOrForeignAppliedIndexIsIgnored(t *testing.T) {
	dir := t.TempDir()
	read := func(incarnation string) [2]uint64 {
		index, term := ReadApplied(dir, incarnation)
		return [2]uint64{index, term}
	}
	assert.Zero(t, read("A"))
	require.NoError(t, WriteApplied(dir, "A", 9, 2))
	require.NoError(t, WriteApplied(dir, "A", 1234, 5))
	assert.Equal(t, [2]uint64{1234, 5}, read("A"))
	assert.Zero(t, read("B"))

	path := filepath.Join(dir, appliedFile)
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	released, err := os.ReadFile(filepath.Join("testdata", appliedFile))
	require.NoError(t, err)
	assert.Equal(t, string(released), string(data))
	for i := range data {
		data[i] ^= 1
		require.NoError(t, os.WriteFile(path, data, 0o600))
		assert.Zero(t, read("A"), "byte %d", i)
		data[i] ^= 1
	}
}
