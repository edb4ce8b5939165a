package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// recipe returns a section of docs/develop/recipes.md. The tests run its blocks, and change only their paths and ports.
func recipe(t *testing.T, heading string) manual.Section {
	t.Helper()
	return manual.Read(t, repository(t), "docs", "develop", "recipes.md").Section(heading)
}

// startRecipe starts one command line in a directory, with the binary under test on the PATH. The process is the command, not a shell.
func startRecipe(t *testing.T, dir, line string, env ...string) *devtest.Process {
	t.Helper()
	command := exec.Command("sh", "-c", "exec "+line)
	path := "PATH=" + filepath.Dir(leasehold) + ":" + os.Getenv("PATH")
	command.Dir, command.Env = dir, slices.Concat(os.Environ(), []string{path}, env)
	return devtest.Start(t, command)
}

// writeExecutable leaves the writing to a child process. If the test held the file open while another test forks, running it could fail
// with ETXTBSY.
func writeExecutable(t *testing.T, dir, name, text string) {
	t.Helper()
	out, err := exec.Command("sh", "-c", `printf %s "$2" >"$1" && chmod +x "$1"`, "sh", filepath.Join(dir, name), text).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
