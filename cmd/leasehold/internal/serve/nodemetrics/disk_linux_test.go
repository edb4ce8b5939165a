package nodemetrics

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestAFullDiskIsSeen(t *testing.T) {
	dir := t.TempDir()
	assert.False(t, IsFull(dir))
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=64k"); err != nil {
		t.Skip("only root can mount a small disk: ", err)
	}
	defer func() { require.NoError(t, unix.Unmount(dir, 0)) }()
	assert.False(t, IsFull(dir))
	assert.ErrorIs(t, os.WriteFile(filepath.Join(dir, "fill"), make([]byte, 1<<20), 0o600), unix.ENOSPC)
	assert.True(t, IsFull(dir))
}
