package main

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const repository = "../.."

// make test and make test-extended divide this module's tests by package and by name.
func TestMakeTestLeavesNothingOut(t *testing.T) {
	skipIfShort(t)
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("there is no make here")
	}
	ci, err := os.ReadFile(filepath.Join(repository, ".ci/run"))
	require.NoError(t, err)
	assert.Regexp(t, `(?s)\nsteps=\(test test-timed .*\nbeside=\([^)]*test-untimed`, string(ci), "both parts of test-extended")

	runs, tests := makeTest(t), testsByPackage(t)
	require.Contains(t, tests["./cmd/leasehold"], t.Name())
	for dir, names := range tests {
		for _, name := range names {
			assert.True(t, slices.ContainsFunc(runs, func(run goTest) bool { return run.includes(dir, name) }), "nothing runs %s of %s", name, dir)
		}
	}
}

// goTest is a command line of go test.
type goTest struct {
	run, skip *regexp.Regexp // nil if not given
	packages  []string
}

func (g goTest) includes(dir, name string) bool {
	if g.run != nil && !g.run.MatchString(name) || g.skip != nil && g.skip.MatchString(name) {
		return false
	}
	return slices.ContainsFunc(g.packages, func(pattern string) bool {
		prefix, below := strings.CutSuffix(pattern, "...")
		return pattern == dir || below && strings.HasPrefix(dir+"/", prefix)
	})
}

// makeTest returns the runs of go test that the two targets have for this module.
func makeTest(t *testing.T) (runs []goTest) {
	t.Helper()
	command := exec.Command("make", "-n", "test", "test-extended")
	command.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME")} // not the settings of a make that runs this test
	command.Dir = repository
	out, err := command.Output()
	require.NoError(t, err)
	require.Contains(t, string(out), "cd cmd/leasehold/leaselock && go test -vet=off . ")
	for line := range strings.Lines(string(out)) {
		_, arguments, ok := strings.Cut(line, "go test ")
		if !ok || strings.HasPrefix(line, "cd ") {
			continue
		}
		var run goTest
		words := strings.Fields(arguments)
		for i, word := range words {
			switch {
			case word == "-run":
				run.run = regexp.MustCompile(strings.Trim(words[i+1], "'"))
			case word == "-skip":
				run.skip = regexp.MustCompile(strings.Trim(words[i+1], "'"))
			case strings.HasPrefix(word, "./"):
				run.packages = append(run.packages, word)
			}
		}
		runs = append(runs, run)
	}
	return runs
}

// testsByPackage returns the names of this module's tests, by directory, such as ./fsm.
func testsByPackage(t *testing.T) map[string][]string {
	t.Helper()
	root, declaration := os.DirFS(repository), regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)\w*)\(`)
	tests := map[string][]string{}
	for room := range rooms {
		require.NoError(t, fs.WalkDir(root, room, func(path string, _ fs.DirEntry, err error) error {
			if _, missing := fs.Stat(root, path+"/go.mod"); missing == nil {
				return fs.SkipDir
			}
			if err != nil || !strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(root, path)
			dir := "./" + filepath.Dir(path)
			for _, found := range declaration.FindAllSubmatch(text, -1) {
				tests[dir] = append(tests[dir], string(found[1]))
			}
			return err
		}))
	}
	return tests
}
