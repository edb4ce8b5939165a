package setup

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestKubeconfigNamesWhatItWouldReplace(t *testing.T) {
	dir := t.TempDir()
	program.MustRun(t, "pki", "init", "--dir", dir)
	out := filepath.Join(dir, "out")
	require.NoError(t, os.WriteFile(out, []byte("LEASEHOLD BACKUP 1\n"), 0o600))
	args := []string{"kubeconfig", "--dir", dir, "--user", "alice", "-n", "prod", "--server", "https://127.0.0.1:1", "--out", out}
	_, err := program.Run(t, args...)
	require.ErrorContains(t, err, out+" (a Leasehold backup) already exists, so nothing was changed; use --force")
	program.MustRun(t, append(args, "--force")...)

	require.NoError(t, os.Remove(out))
	require.NoError(t, syscall.Mkfifo(out, 0o600))
	_, err = program.Run(t, append(args, "--force")...)
	assert.ErrorContains(t, err, "is a pipe, socket or device")
}

func TestForceReplacesNoFileIfOneIsADirectory(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "peer-ca.key"), 0o700))
	_, err := program.Run(t, "pki", "init", "--dir", dir, "--force")
	assert.ErrorContains(t, err, "is a directory")
	assert.NoFileExists(t, filepath.Join(dir, "ca.key"))
}
