package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// TestReadmeTour runs the README's quick start with another port, in a directory that looks like a new checkout. A block marked
// "sh tour:start" keeps running, and "sh tour" is for the second terminal.
func TestReadmeTour(t *testing.T) {
	t.Parallel()
	needKubectl(t)
	var start, second, shown string
	for _, block := range manual.Read(t, repository(t), "README.md").Blocks("sh tour:start", "sh tour") {
		if block.Info == "sh tour:start" {
			start += block.Text
		} else {
			second += block.Text
		}
		shown += block.Output
	}
	require.Equal(t, "make run\n", start)
	start = "make run PORT=" + strconv.Itoa(devtest.Ports(t))
	clone := repositoryAnew(t)

	first := shell(t, clone, start)
	log, err := os.Create(filepath.Join(clone, "first-terminal"))
	require.NoError(t, err)
	defer log.Close()
	said := func() string {
		text, err := os.ReadFile(log.Name())
		require.NoError(t, err)
		return string(text)
	}
	first.Stdout, first.Stderr = log, log
	require.NoError(t, first.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-first.Process.Pid, syscall.SIGINT) // as Ctrl-C does, to all in the foreground
		_ = first.Wait()                                     // interrupted, as it should be
	})
	require.Eventually(t, func() bool { return strings.Contains(said(), "\nready") }, 5*patience, 50*time.Millisecond)

	out, err := shell(t, clone, second).CombinedOutput()
	require.NoError(t, err, "%s\n%s", out, said())
	t.Logf("the second terminal:\n%s", out)
	plain := func(text string) string { return strings.Join(strings.Fields(digits.ReplaceAllString(text, "0")), " ") }
	rest := plain(said() + string(out))
	for line := range strings.Lines(shown) {
		_, after, found := strings.Cut(rest, plain(strings.TrimSuffix(line, "...\n")))
		require.True(t, found, "the README shows %q, which does not follow in the output", line)
		rest = after
	}
}

var digits = regexp.MustCompile(`\d+`)

// shell returns bash in a process group of its own. It stops at the first command that fails.
func shell(t *testing.T, dir, script string) *exec.Cmd {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*patience)
	t.Cleanup(cancel)
	command := exec.CommandContext(ctx, "bash", "-euxo", "pipefail", "-c", script)
	command.Dir, command.Env = dir, append(os.Environ(), "HOME="+dir, "PWD="+dir, "GOCACHE="+goEnv(t, "GOCACHE"), "GOMODCACHE="+goEnv(t, "GOMODCACHE"))
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return command
}

func goEnv(t *testing.T, name string) string {
	t.Helper()
	out, err := exec.Command("go", "env", name).Output()
	require.NoError(t, err)
	return strings.TrimSpace(string(out))
}

// repository returns the directory with the sources of the binary under test.
func repository(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs(filepath.Join("..", "..", "..", ".."))
	require.NoError(t, err)
	return root
}

// repositoryAnew returns a directory with links to everything in the repository except what earlier builds and runs left in it.
func repositoryAnew(t *testing.T) string {
	t.Helper()
	dir, root := t.TempDir(), repository(t)
	entries, err := os.ReadDir(root)
	require.NoError(t, err)
	for _, entry := range entries {
		if name := entry.Name(); name != "bin" && name != ".leasehold" {
			require.NoError(t, os.Symlink(filepath.Join(root, name), filepath.Join(dir, name)))
		}
	}
	return dir
}
