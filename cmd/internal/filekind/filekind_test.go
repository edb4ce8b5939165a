package filekind

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

func TestAFileIsKnownByItsContent(t *testing.T) {
	pages, err := os.ReadFile(devtest.ReleasedData(t, "../../leasehold/testdata/released/v0.1.0") + "/node-1/data/raft.db")
	require.NoError(t, err)
	for want, content := range map[Kind]string{
		None:         "",
		Backup:       "LEASEHOLD BACKUP 7\n",
		Bolt:         string(pages),
		EtcdSnapshot: string(pages) + strings.Repeat("s", 32),
		SQLite:       "SQLite format 3\x00",
		Compressed:   "\x1f\x8b\x08",
		PEM:          "-----BEGIN PRIVATE KEY-----\n",
		Kubeconfig:   "apiVersion: v1\nclusters:\n",
		Text:         "L",
		Zeros:        strings.Repeat("\x00", HeadBytes) + "more",
		Data:         "\x7fELF\x02",
	} {
		path := filepath.Join(t.TempDir(), "file")
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		require.NoError(t, os.Symlink("file", path+".link"))
		assert.Equal(t, want, Of(path))
		assert.Equal(t, want, Of(path+".link"))
	}
}

func TestOnlyRegularFilesAreOpened(t *testing.T) {
	dir := t.TempDir()
	pipe := filepath.Join(dir, "pipe")
	assert.Equal(t, None, Of(pipe))
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	assert.Equal(t, Special, Of(pipe))
	assert.Equal(t, Directory, Of(dir))
}

func TestAFileThatCannotBeReadIsNotTakenForEmpty(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("root reads every file")
	}
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte("text"), 0o200))
	assert.Equal(t, Unreadable, Of(path))
}
