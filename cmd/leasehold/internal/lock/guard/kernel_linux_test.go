package guard

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The tests of package lock cover the rest of this package, through the real program.
func TestAScanOfProcFindsTheSameChildrenAsTheKernelsList(t *testing.T) {
	sleep, err := exec.LookPath("sleep")
	require.NoError(t, err)
	awkward := filepath.Join(t.TempDir(), "a) S 1 (b")
	require.NoError(t, os.Symlink(sleep, awkward))
	var pids []int
	for _, program := range []string{sleep, awkward} {
		child := &exec.Cmd{Path: program, Args: []string{"sleep", "600"}}
		require.NoError(t, child.Start())
		defer func() { _ = child.Process.Kill(); _ = child.Wait() }()
		pids = append(pids, child.Process.Pid)
	}
	assert.ElementsMatch(t, pids, children())
	assert.ElementsMatch(t, pids, childrenByScan(os.Getpid()))
}
