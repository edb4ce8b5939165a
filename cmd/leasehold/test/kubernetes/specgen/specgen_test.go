package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The embedded descriptions must match the code and the types' comments. If this fails, run go generate in httpapi/discovery.
func TestEmbeddedDescriptionsAreCurrent(t *testing.T) {
	want, err := generate()
	require.NoError(t, err)
	var names []string
	require.NoError(t, filepath.WalkDir(embedded, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		name, err := filepath.Rel(embedded, path)
		require.NoError(t, err)
		names = append(names, filepath.ToSlash(name))
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		assert.True(t, string(want[filepath.ToSlash(name)]) == string(content), "%s is out of date", name)
		return nil
	}))
	assert.Len(t, names, len(want))
}

func TestGenerationIsDeterministic(t *testing.T) {
	first, err := generate()
	require.NoError(t, err)
	second, err := generate()
	require.NoError(t, err)
	for name := range first {
		assert.True(t, string(first[name]) == string(second[name]), name)
	}
	assert.Len(t, second, len(first))
}
