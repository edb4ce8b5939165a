package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

const patience = 2 * time.Minute

func TestMain(m *testing.M) { devtest.Main(m) }

// packOnce packs a binary whose packages are compiled as for any other test. The flags of a release would compile them all again.
var packOnce = sync.OnceValues(func() (r release, err error) {
	binary, err := devtest.Server()
	if err != nil {
		return r, err
	}
	if r, err = newRelease(binary, time.Unix(1_800_000_000, 0).UTC(), filepath.Join(devtest.Dir(), "dist")); err != nil {
		return r, err
	}
	if err := r.pack(host, binary); err != nil {
		return r, err
	}
	return r, r.writeSums()
})

func packed(t *testing.T) release {
	t.Helper()
	r, err := packOnce()
	require.NoError(t, err)
	return r
}

// need skips the test if a program is missing.
func need(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
}

// sh runs a script that must succeed, with args as $1 and up, and returns its output.
func sh(t *testing.T, script string, args ...string) string {
	t.Helper()
	out, err := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...).CombinedOutput()
	require.NoError(t, err, "%s\n%s", script, out)
	return strings.TrimSpace(string(out))
}

// gitURL returns the URL of this repository. A clone of it lacks the changes that are not committed.
func gitURL(t *testing.T) string {
	t.Helper()
	need(t, "git")
	path, err := filepath.Abs(repository)
	require.NoError(t, err)
	if _, err := os.Stat(filepath.Join(path, ".git")); err != nil {
		t.Skip("the sources are no git repository")
	}
	return "file://" + path
}

// runDev runs a command line of leasehold dev in dir until the cluster is ready, and stops it.
func runDev(t *testing.T, dir string, as *syscall.Credential, line ...string) {
	t.Helper()
	command := exec.Command(line[0], line[1:]...)
	command.Dir, command.SysProcAttr = dir, &syscall.SysProcAttr{Credential: as}
	dev := devtest.Start(t, command)
	dev.AwaitLine(t, "ready: 3 nodes")
	require.NoError(t, dev.Stop(patience))
}
