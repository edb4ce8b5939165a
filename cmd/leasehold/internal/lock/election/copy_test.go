package election

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "write the copy in leaselock")

const (
	repository = "../../../../.."
	copies     = "cmd/leasehold/leaselock/internal"
)

func TestLeaselockHasACurrentCopy(t *testing.T) {
	for _, source := range []string{"cmd/leasehold/internal/lock/election", "cmd/internal/lastrun"} {
		dir := filepath.Join(repository, copies, filepath.Base(source))
		want := sources(t, filepath.Join(repository, source))
		for name, text := range want {
			want[name] = copyOf(source, text)
		}
		if *update {
			require.NoError(t, os.RemoveAll(dir))
			require.NoError(t, os.MkdirAll(dir, 0o755))
			for name, text := range want {
				require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
			}
		}
		assert.Equal(t, want, sources(t, dir), "run go generate ./cmd/leasehold/internal/lock/election")
	}
}

// sources returns the Go files of a directory by name, without its tests.
func sources(t *testing.T, dir string) map[string]string {
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	files := map[string]string{}
	for _, entry := range entries {
		if name := entry.Name(); strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
			text, err := os.ReadFile(filepath.Join(dir, name))
			require.NoError(t, err)
			files[name], _, _ = strings.Cut(string(text), "\n//go:generate ")
		}
	}
	return files
}

func copyOf(source, text string) string {
	return "// Code generated from " + source + ". DO NOT EDIT.\n\n" + strings.ReplaceAll(text, "cmd/internal/lastrun", copies+"/lastrun")
}
