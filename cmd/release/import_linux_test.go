package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// These tests follow the pages as the author of a controller with controller-runtime 0.22.4 and client-go 0.34.1.

const leaselock = "github.com/leasehold/leasehold/cmd/leasehold/leaselock"

func TestImportingLeaselockChangesNoVersion(t *testing.T) {
	dir := oldController(t)
	const versions = `grep '^go ' go.mod; go list -deps -f '{{with .Module}}{{.Path}} {{.Version}}{{end}}' . | grep -v leasehold | sort -u`
	before := inModule(t, dir, versions)
	require.Contains(t, before, "k8s.io/client-go v0.34.1")

	addLeaselock(t, dir)

	assert.Equal(t, before, inModule(t, dir, versions))
	inModule(t, dir, "go build -o /dev/null . && go test -mod=mod "+leaselock)
}

func TestSeparateTestModuleLeavesAnOlderControllerAlone(t *testing.T) {
	dir := oldController(t)
	addLeaselock(t, dir) // the test module does not inherit the controller's replace directive
	before := inModule(t, dir, "cat go.mod go.sum")
	section := manual.Read(t, repository, "docs/develop/test-a-controller.md").Section("Create a separate test module")
	steps := section.Blocks("sh")
	require.Len(t, steps, 3)
	tests := filepath.Join(dir, "leasetest")

	inModule(t, dir, steps[0].Text)
	require.NoError(t, os.WriteFile(filepath.Join(tests, "binary_test.go"), []byte(section.Code("go", "")), 0o644))
	assert.Regexp(t, `(?m)^ok\s`, inModule(t, tests, steps[1].Text))

	inModule(t, tests, "rm binary_test.go; cp ../testdata/import_test.go .")
	example := section.Section("Import the controller's packages").Code("go", "")
	require.NoError(t, os.WriteFile(filepath.Join(tests, "lead_test.go"), []byte(example), 0o644))
	unraised := strings.Replace(steps[2].Text, "v0.25.3", "v0.22.4", 1)
	assert.Contains(t, inModule(t, tests, "cp go.mod before; ("+unraised+") || true; mv before go.mod"), "missing method HasSyncedChecker")
	assert.Regexp(t, `(?m)^ok\s`, inModule(t, tests, steps[2].Text))

	assert.Equal(t, before, inModule(t, dir, "cat go.mod go.sum"))
	assert.NotContains(t, inModule(t, dir, "go work init . leasetest; go list -m k8s.io/client-go; rm go.work"), "v0.34.1")
	const heldBack = `for m in api apimachinery apiserver client-go; do go mod edit -replace k8s.io/$m=k8s.io/$m@v0.34.1; done
		! go build -mod=mod github.com/leasehold/leasehold/cmd/leasehold/leaseholdtest`
	assert.Contains(t, inModule(t, tests, heldBack), "does not contain package")
}

// oldController returns a copy of testdata/controller as a module.
func oldController(t *testing.T) string {
	skipIfShort(t)
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/controller")))
	inModule(t, dir, "go mod init example.org/controller; go mod edit -go 1.24.0 -require sigs.k8s.io/controller-runtime@v0.22.4; go mod tidy")
	return dir
}

// addLeaselock makes the controller in dir import leaselock, in a package that its tests import too.
func addLeaselock(t *testing.T, dir string) {
	t.Helper()
	source := "package operator\n\nimport _ \"" + leaselock + "\"\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "internal", "operator", "lead.go"), []byte(source), 0o644))
	page := manual.Read(t, repository, "docs/develop/leader-election.md")
	inModule(t, dir, page.Section("Add the leaselock module").Code("sh", ""))
}

// inModule runs a script in dir, with the variable that the pages use.
func inModule(t *testing.T, dir, script string) string {
	t.Helper()
	checkout, err := filepath.Abs(repository)
	require.NoError(t, err)
	return sh(t, `cd "$1"; LEASEHOLD=$2; `+script, dir, checkout)
}
