package serve

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func appendLine(t *testing.T, file *auditFile, line string) {
	_, err := file.Write([]byte(line + "\n"))
	assert.NoError(t, err)
}

func contentOf(t *testing.T, path string) string {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(data)
}

func TestTheNextAuditEventIsAtThePathWhateverHappenedToTheFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "logs", "audit.log")
	file := newAuditFile(AuditConfig{Path: path, MaxSize: 1})
	for name, disturb := range map[string]func() error{
		"truncated":         func() error { return os.Truncate(path, 0) },
		"renamed":           func() error { return os.Rename(path, path+".1") },
		"deleted":           func() error { return os.Remove(path) },
		"directory deleted": func() error { return os.RemoveAll(filepath.Dir(path)) },
	} {
		for range 2 { // the node has then created the file by a rotation
			appendLine(t, file, strings.Repeat("x", 600<<10))
		}
		require.NoError(t, disturb())
		appendLine(t, file, name)
		assert.Equal(t, name+"\n", contentOf(t, path))
	}
}

func TestQuickRotationsOfTheAuditLogKeepEveryFile(t *testing.T) {
	dir := t.TempDir()
	file := newAuditFile(AuditConfig{Path: filepath.Join(dir, "audit.log"), MaxSize: 1})
	file.maxBytes = 1
	for range 20 {
		appendLine(t, file, "event")
	}
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	assert.Len(t, files, 20)
}
