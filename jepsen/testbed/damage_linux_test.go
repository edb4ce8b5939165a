package testbed_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/nemesis"
	"github.com/leasehold/leasehold/jepsen/testbed"
)

func TestDamageIsDecidedByItsSeedAndCanBeTakenBack(t *testing.T) {
	t.Parallel()
	b := alone(t, testbed.Proxy)
	b.create("n1", "kept")
	_, err := b.Damage("n1", nemesis.FlipBit, 1)
	require.ErrorContains(t, err, "the node is still running")
	require.NoError(t, b.Kill("n1"))
	require.NoError(t, b.Keep("n1"))
	segments, err := filepath.Glob(filepath.Join(b.DataDir("n1"), "segments", "*.wal"))
	require.NoError(t, err)
	require.Len(t, segments, 1)
	whole := map[string][]byte{}
	for _, path := range append(segments, filepath.Join(b.DataDir("n1"), "raft.db")) {
		whole[path], err = os.ReadFile(path)
		require.NoError(t, err)
	}

	for _, d := range []nemesis.Damage{nemesis.FlipBit, nemesis.Truncate} {
		said, hit := map[string]bool{}, map[string]bool{}
		for _, seed := range []uint64{1, 2, 2, 3, 4, 5, 6} {
			done, err := b.Damage("n1", d, seed)
			require.NoError(t, err)
			said[done] = true
			for path, before := range whole {
				after, err := os.ReadFile(path)
				require.NoError(t, err)
				if !strings.Contains(done, filepath.Base(path)) {
					assert.Zero(t, differences(before, after), done)
					continue
				}
				hit[path] = true
				if d == nemesis.FlipBit {
					assert.Equal(t, 1, differences(before, after), done)
				} else {
					assert.Less(t, len(after), len(before), done)
					assert.Equal(t, before[:len(after)], after)
				}
			}
			require.NoError(t, b.Restore("n1"))
		}
		assert.Len(t, said, 6, "%s: six seeds, six damages", d)
		assert.Len(t, hit, 2, "%s hits the segment and the bolt file", d)
	}

	_, err = b.Damage("n1", nemesis.FlipSnapshotBit, 1)
	require.ErrorIs(t, err, nemesis.ErrUnsupported, "there is no snapshot")

	_, err = b.Damage("n1", nemesis.Wipe, 1)
	require.NoError(t, err)
	left, err := os.ReadDir(filepath.Join(b.DataDir("n1")))
	require.NoError(t, err)
	assert.Empty(t, left)

	require.NoError(t, b.Restore("n1"))
	require.NoError(t, b.Start(t.Context(), "n1", nemesis.StartOptions{}))
	b.ready("n1")
	assert.True(t, b.has("n1", "kept"))
}

// differences counts the bytes that differ.
func differences(a, b []byte) int {
	if len(a) != len(b) {
		return len(a) + len(b)
	}
	count := 0
	for i := range a {
		if a[i] != b[i] {
			count++
		}
	}
	return count
}
