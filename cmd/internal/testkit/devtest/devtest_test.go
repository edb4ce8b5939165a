package devtest

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAReservedBlockIsNotGivenOutAgainWhileItsPortsAreUnused(t *testing.T) {
	first, second := Ports(t), Ports(t)
	assert.GreaterOrEqual(t, max(first-second, second-first), blockSize)
}

func TestABlockWithAPortInUseIsPassedOver(t *testing.T) {
	var base int
	var leftover net.Listener
	require.True(t, t.Run("a test that leaves a listener", func(t *testing.T) {
		var err error
		base = Ports(t)
		leftover, err = net.Listen("tcp", Loopback(base+202))
		require.NoError(t, err)
	}))
	defer leftover.Close()
	assert.NotEqual(t, base, Ports(t))
}

func TestAGivenBinaryIsCopiedForEveryUser(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"go.mod", "go.sum", "cmd", "cluster", "fsm", "httpapi", "given"} {
		require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(name), 0o700))
	}
	file := filepath.Join(t.TempDir(), "leasehold")
	for _, given := range []string{"given", filepath.Join(root, "given")} {
		require.NoError(t, provide(root, given, file))
		info, err := os.Stat(file)
		require.NoError(t, err)
		assert.Equal(t, os.FileMode(0o755), info.Mode())
		assert.EqualValues(t, len("given"), info.Size())
	}
	assert.ErrorIs(t, provide(root, "missing", file), os.ErrNotExist)
	assert.ErrorContains(t, provide(root, file, file+"2"), "go test would not notice a new one")
}

func TestOnlyAMissingHistoryOrCommitIsNoError(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip(err)
	}
	root, commit := t.TempDir(), strings.Repeat("1", 40)
	lacks := func() {
		found, err := hasCommit(root, commit)
		require.NoError(t, err)
		assert.False(t, found)
	}
	lacks()
	require.NoError(t, execute(root, "git", "init", "-q"))
	lacks()
	require.NoError(t, os.WriteFile(filepath.Join(root, ".git", "config"), []byte("[damaged"), 0o600))
	_, err := hasCommit(root, commit)
	assert.Error(t, err)
}

func TestAProcessThatEndsAtOnceKeepsItsOutputAndStatus(t *testing.T) {
	p := Start(t, exec.Command("sh", "-c", "echo other; echo ready: now >&2; exit 3"))
	assert.Equal(t, "ready: now", p.AwaitLine(t, "ready"))
	assert.EqualError(t, p.Wait(t), "exit status 3")
}

func TestStopKillsAProcessThatIgnoresSIGTERM(t *testing.T) {
	p := Start(t, exec.Command("sh", "-c", "trap '' TERM; echo ready; exec sleep 600"))
	p.AwaitLine(t, "ready")
	assert.EqualError(t, p.Stop(0), "signal: killed")
}
