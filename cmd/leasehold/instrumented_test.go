package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

// builtWith returns this command's binary, built with further arguments.
func builtWith(t *testing.T, more ...string) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "leasehold")
	command := exec.Command("go", append(append([]string{"build", "-o", path}, more...), "./cmd/leasehold")...)
	command.Dir = repository
	out, err := command.CombinedOutput()
	require.NoError(t, err, "%s", out)
	binary, err := os.ReadFile(path)
	require.NoError(t, err)
	return binary
}

// marks returns texts that only an instrumented binary contains: the names of faults, of functions that only faults call, and of
// environment variables.
func marks(t *testing.T) []string {
	t.Helper()
	var all []string
	for _, at := range []struct{ file, pattern string }{
		{"fsm/seeded/instrumented.go", `"([a-z-]+)": +&`},
		{"fsm/seeded/instrumented.go", `"(LEASEHOLD_\w+)"`},
		{"httpapi/wallclock/instrumented.go", `"(LEASEHOLD_\w+)"`},
		{"cluster/seeded.go", `func \(\w+ (\*\w+)\) (\w+)\(`},
		{"cluster/internal/committer/seeded.go", `func \(\w+ (\*\w+)\) (\w+)\(`},
	} {
		text, err := os.ReadFile(filepath.Join(repository, at.file))
		require.NoError(t, err)
		found := regexp.MustCompile(at.pattern).FindAllSubmatch(text, -1)
		require.NotEmpty(t, found, at)
		for _, parts := range found {
			mark := string(parts[1])
			if len(parts) == 3 {
				mark = filepath.Dir(at.file) + ".(" + mark + ")." + string(parts[2])
			}
			if mark != "retry-after" { // is in every binary: it is a header's name
				all = append(all, mark)
			}
		}
	}
	require.Greater(t, len(all), 20)
	return all
}

func TestReleasesHoldNothingOfTheSeededFaults(t *testing.T) {
	skip.Slow(t)
	release, instrumented := builtWith(t), builtWith(t, "-tags", "jepsenbugs,grpcnotrace")
	for _, mark := range marks(t) {
		assert.False(t, bytes.Contains(release, []byte(mark)), "the release says %s", mark)
		assert.True(t, bytes.Contains(instrumented, []byte(mark)), "the instrumented binary does not say %s, then the test shows nothing", mark)
	}
}

// A template calls methods by name, so the linker would keep 8 MB of unused ones.
func TestReleasesExecuteNoTemplate(t *testing.T) {
	skip.Slow(t)
	binary := builtWith(t, "-tags", "grpcnotrace", "-ldflags=-s -w")
	assert.False(t, bytes.Contains(binary, []byte("text/template.(*state).evalField")))
}
