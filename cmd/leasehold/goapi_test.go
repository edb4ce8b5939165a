//test:norace

package main

import (
	"bufio"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/gcexportdata"
	"golang.org/x/tools/txtar"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/manual"
)

// The Go API of a release is in these files of its directory:
//
//	api.txt          the declarations of all importable packages (see declare)
//	api-changed.txt  the names in api.txt that are gone or have changed, one on each line. docs/reference/older-releases.md lists their
//	                 replacements, unless the line ends in " alias": apidiff does not follow an alias from one package to another
//	NAME.api         one package as apidiff -w writes it, up to v0.2.0; NAME has - for /
const (
	apiFile        = "api.txt"
	apiChangedFile = "api-changed.txt"
)

// apiAddedFile lists the exported names that no release has yet, one on each line, as exportedNames spells them. An exported name can
// never be removed, so each is added here on purpose. TestWriteRelease empties the file.
const apiAddedFile = "testdata/api-added.txt"

//test:untimed
func TestGoAPIOfEveryReleaseCompiles(t *testing.T) {
	t.Parallel()
	source := readGoSource(t, repository)
	today := source.importable()
	kept, releasedNames := map[string]bool{}, map[string]bool{}

	for _, file := range releasedFiles(t, apiFile) {
		t.Run(filepath.Base(filepath.Dir(file)), func(t *testing.T) {
			archive, err := txtar.ParseFile(file)
			require.NoError(t, err)
			changes := map[string]string{}
			packages := source.readDeclarations(archive)
			maps.Copy(releasedNames, exportedNames(packages))
			for _, before := range packages {
				kept[before.Path()] = true
				maps.Copy(changes, incompatible(before, source.load(before.Path())))
			}
			for _, line := range changedNames(t, filepath.Dir(file)) {
				name := strings.TrimSuffix(line, " alias")
				assert.NotEmpty(t, changes[name], "%s lists %s, which has not changed", apiChangedFile, name)
				delete(changes, name)
			}
			for _, name := range slices.Sorted(maps.Keys(changes)) {
				t.Errorf("%s: %s", name, changes[name])
			}
		})
	}
	t.Run("export data", func(t *testing.T) {
		for _, file := range releasedFiles(t, "*.api") {
			before := readExportData(t, file)
			assert.Empty(t, incompatible(before, source.load(before.Path())), file)
		}
	})
	t.Run("new packages are internal", func(t *testing.T) {
		for _, p := range today {
			assert.True(t, kept[p.Path()], "no release has %s: a new package belongs below internal/", p.Path())
		}
	})
	t.Run("new names are listed", func(t *testing.T) {
		if len(releasedNames) == 0 {
			t.Skip("-run has left out the releases")
		}
		text, err := os.ReadFile(apiAddedFile)
		require.NoError(t, err)
		added := exportedNames(source.readDeclarations(declare(today)))
		maps.DeleteFunc(added, func(name string, _ bool) bool { return releasedNames[name] })
		for _, name := range strings.Fields(string(text)) {
			assert.True(t, added[name], "%s lists %s, which is gone, released or listed twice", apiAddedFile, name)
			delete(added, name)
		}
		for _, name := range slices.Sorted(maps.Keys(added)) {
			t.Errorf("no release has %s: unexport it, move it below internal/, or list it in %s", name, apiAddedFile)
		}
	})
	t.Run("the next release keeps all of it", func(t *testing.T) {
		for _, written := range source.readDeclarations(declare(today)) {
			if !isInternal(written.Path()) {
				assert.Empty(t, apidiff.Changes(written, source.load(written.Path())).Changes, written.Path())
			}
		}
	})
}

func TestUpgradesPageNamesEveryChangeOfTheGoAPI(t *testing.T) {
	section := manual.Read(t, repository, "docs", "reference", "older-releases.md").Section("Go API").Text
	for _, file := range releasedFiles(t, apiChangedFile) {
		for _, name := range changedNames(t, filepath.Dir(file)) {
			if strings.HasSuffix(name, " alias") {
				continue
			}
			dir, _, _ := strings.Cut(name, ".")
			last := name[strings.LastIndex(name, ".")+1:]
			assert.Regexp(t, "(?m)^\\| `"+dir+"` \\|[^|]*[`.]"+last+"`", section, name)
		}
	}
}

// incompatible returns the changes that break a program written for before, by the name that changed. today is nil if the package is gone.
func incompatible(before, today *types.Package) map[string]string {
	dir := strings.TrimPrefix(before.Path(), module+"/")
	if today == nil {
		return map[string]string{dir: "package removed"}
	}
	changes := map[string]string{}
	for _, change := range apidiff.Changes(before, today).Changes {
		name, what, _ := strings.Cut(change.Message, ": ")
		name = dir + "." + name
		// fsm.LevelNewest names the newest feature level, so its value rises with each.
		if change.Compatible || name == "fsm.LevelNewest" && strings.HasPrefix(what, "value changed") {
			continue
		}
		changes[name] = what
	}
	return changes
}

// releasedFiles returns the files of all releases that match a pattern.
func releasedFiles(t *testing.T, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(released, "*", pattern))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	return files
}

func changedNames(t *testing.T, release string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(release, apiChangedFile))
	if os.IsNotExist(err) {
		return nil
	}
	require.NoError(t, err)
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// readExportData reads a file NAME.api: a line with the import path, then export data.
func readExportData(t *testing.T, path string) *types.Package {
	t.Helper()
	file, err := os.Open(path)
	require.NoError(t, err)
	defer file.Close()
	data := bufio.NewReader(file)
	importPath, err := data.ReadString('\n')
	require.NoError(t, err)
	p, err := gcexportdata.Read(data, token.NewFileSet(), map[string]*types.Package{}, strings.TrimSpace(importPath))
	require.NoError(t, err)
	return p
}

// writeGoAPI writes api.txt into dir, for the checkout at root.
func writeGoAPI(t *testing.T, root, dir string) {
	t.Helper()
	text := txtar.Format(declare(readGoSource(t, root).importable()))
	require.NoError(t, os.WriteFile(filepath.Join(dir, apiFile), text, 0o644))
}
