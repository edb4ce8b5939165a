package jepsen

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestResultsOfARunUnderSudoBelongToTheUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	t.Setenv("SUDO_UID", "1234")
	t.Setenv("SUDO_GID", "1234")
	owner := func(path string) int {
		info, err := os.Lstat(path)
		require.NoError(t, err)
		return int(info.Sys().(*syscall.Stat_t).Uid)
	}
	existing := t.TempDir()
	for store, want := range map[string]int{existing: 0, filepath.Join(existing, "new"): 1234} {
		spec := fine()
		spec.Binary = filepath.Join(existing, "missing")
		outcome, err := Run(t.Context(), spec, Options{Store: store, Out: t.Output()})
		require.ErrorContains(t, err, "missing")
		assert.Equal(t, 1234, owner(filepath.Join(outcome.Dir, specFile)))
		assert.Equal(t, want, owner(store), "only a new results directory changes its owner")
	}
}
