package main

import (
	"go/types"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/txtar"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

// publicPackages are the only packages that other modules may use.
var publicPackages = []string{"cmd/leasehold/leaseholdtest", "cmd/leasehold/leaselock"}

// apiFile, in the directory of a release, has the declarations of the public packages. See declare.
const apiFile = "api.txt"

func TestPublicGoAPIOfEveryReleaseCompiles(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	source := readGoSource(t, repository)
	files, err := filepath.Glob(filepath.Join(released, "*", apiFile))
	require.NoError(t, err)
	require.NotEmpty(t, files)

	for _, file := range files {
		t.Run(filepath.Base(filepath.Dir(file)), func(t *testing.T) {
			archive, err := txtar.ParseFile(file)
			require.NoError(t, err)
			require.Len(t, archive.Files, len(publicPackages))
			for _, before := range source.readDeclarations(archive) {
				assert.Empty(t, incompatible(before, source.load(before.Path())), before.Path())
			}
		})
	}
	t.Run("the next release records all of it", func(t *testing.T) {
		written := source.readDeclarations(declare(source.public()))
		require.Len(t, written, len(publicPackages), "a public package exposes a type of a private one")
		for _, p := range written {
			assert.Empty(t, apidiff.Changes(p, source.load(p.Path())).Changes, p.Path())
		}
	})
}

// incompatible returns the changes that break a program written for before. today is nil if the package is gone.
func incompatible(before, today *types.Package) (changes []string) {
	if today == nil {
		return []string{"package removed"}
	}
	for _, change := range apidiff.Changes(before, today).Changes {
		if !change.Compatible {
			changes = append(changes, change.Message)
		}
	}
	return changes
}

// writeGoAPI writes api.txt into dir, for the checkout at root.
func writeGoAPI(t *testing.T, root, dir string) {
	t.Helper()
	text := txtar.Format(declare(readGoSource(t, root).public()))
	require.NoError(t, os.WriteFile(filepath.Join(dir, apiFile), text, 0o644))
}
