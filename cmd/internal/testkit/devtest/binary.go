package devtest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// binaryVariable names a server that is built already from the present sources. It must lie in the repository, where go test notices
// that it changes. A relative path begins at the repository's root.
const binaryVariable = "TEST_LEASEHOLD_BINARY"

// dir is written by Main, before the tests run.
var dir string

// Main is the TestMain of a package that calls Dir or Server. It calls each prepare, runs the tests, and exits.
func Main(m *testing.M, prepare ...func() error) {
	code, err := run(m, prepare)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

func run(m *testing.M, prepare []func() error) (code int, err error) {
	if dir, err = os.MkdirTemp("", "leasehold-test-"); err != nil {
		return 1, err
	}
	defer os.RemoveAll(dir)
	if err := os.Chmod(dir, 0o755); err != nil {
		return 1, err
	}
	if signal.Ignored(syscall.SIGHUP) { // under nohup: a child would ignore it too, unless this process catches it
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	for _, step := range prepare {
		if err := step(); err != nil {
			return 1, err
		}
	}
	return m.Run(), nil
}

// Dir returns a directory that lasts for all tests of the package. Every user may read it.
func Dir() string { return dir }

// Server returns the file leasehold in Dir, which every user may run. It is a copy of TEST_LEASEHOLD_BINARY, or else it is built once,
// without the test's own flags such as -race.
//
// A change of the server voids a cached result only if a test of the main module makes the first call: go test does not see what
// TestMain reads, or files outside the test's module. The tests of nested modules need -count=1.
func Server() (string, error) { return server() }

var server = sync.OnceValues(func() (string, error) {
	if dir == "" {
		return "", errors.New("TestMain does not call devtest.Main")
	}
	root, err := repository()
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "leasehold")
	return file, provide(root, os.Getenv(binaryVariable), file)
})

// provide copies the given binary to file, or builds the server there if none is given.
func provide(root, given, file string) (err error) {
	if err := visitSources(root); err != nil {
		return err
	}
	if given == "" {
		err = execute(root, "go", "build", "-ldflags=-s -w", "-o", file, "./cmd/leasehold")
	} else if err = visitBinary(root, given); err == nil {
		// If this process wrote the copy, a child that another test starts could inherit the open file: "text file busy".
		err = execute(root, "cp", given, file)
	}
	if err != nil {
		return err
	}
	return os.Chmod(file, 0o755)
}

// visitSources opens the directories of the server's sources. go test keys a cached result by the size and time of their files.
func visitSources(root string) error {
	for _, name := range []string{"go.mod", "go.sum", "cmd", "cluster", "fsm", "httpapi"} {
		err := filepath.WalkDir(filepath.Join(root, name), func(_ string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Name() == "node_modules" {
				return fs.SkipDir
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// visitBinary adds the given binary to the key of a cached result.
func visitBinary(root, given string) error {
	if filepath.IsAbs(given) {
		realRoot, errRoot := filepath.EvalSymlinks(root)
		realFile, errFile := filepath.EvalSymlinks(given)
		if err := errors.Join(errRoot, errFile); err != nil {
			return fmt.Errorf("%s: %w", binaryVariable, err)
		}
		given = strings.TrimPrefix(realFile, realRoot+"/")
	}
	if !filepath.IsLocal(given) {
		return fmt.Errorf("%s: %s is outside of %s, so go test would not notice a new one", binaryVariable, given, root)
	}
	if _, err := os.Stat(filepath.Join(root, given)); err != nil {
		return fmt.Errorf("%s: %w", binaryVariable, err)
	}
	return nil
}

// formers maps each release to a function that builds it once.
var formers sync.Map

// Former returns the server of a release in testdata/released, built from the repository's history. It skips the test if the history
// lacks the release's commit. Any other failure fails the test.
func Former(t *testing.T, release string) string {
	t.Helper()
	root, err := repository()
	require.NoError(t, err)
	commit, err := os.ReadFile(filepath.Join(root, "cmd/leasehold/testdata/released", release, "COMMIT"))
	require.NoError(t, err)
	found, err := hasCommit(root, strings.TrimSpace(string(commit)))
	require.NoError(t, err)
	if !found {
		t.Skipf("the repository's history does not reach back to %s", release)
	}
	build, _ := formers.LoadOrStore(release, sync.OnceValue(func() error { return execute(root, ".ci/former", release) }))
	require.NoError(t, build.(func() error)())
	return filepath.Join(root, "bin", "leasehold-"+release)
}

func hasCommit(root, commit string) (bool, error) {
	if _, err := os.Stat(filepath.Join(root, ".git")); errors.Is(err, fs.ErrNotExist) {
		return false, nil // an unpacked source archive
	}
	err := execute(root, "git", "cat-file", "-e", commit)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 1 { // git's other failures have status 128
		return false, nil
	}
	return err == nil, err
}

// repository returns the root of the repository that holds the working directory.
func repository() (string, error) {
	at, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for ; at != filepath.Dir(at); at = filepath.Dir(at) {
		if _, err := os.Stat(filepath.Join(at, "cmd/leasehold/main.go")); err == nil {
			return at, nil
		}
	}
	return "", errors.New("the working directory is outside of the repository")
}

func execute(in, program string, args ...string) error {
	command := exec.Command(program, args...)
	command.Dir = in
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", command, err, out)
	}
	return nil
}
