package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

// TestDocumentedElectorHandsOverAndExitsWhenItCannotRenew runs the program of docs/develop/leader-election.md.
func TestDocumentedElectorHandsOverAndExitsWhenItCannotRenew(t *testing.T) {
	t.Parallel()
	page := manual.Read(t, repository(t), "docs", "develop", "leader-election.md")
	dir := buildDocumentedElector(t, page)
	c := newCluster(t, filepath.Join(dir, ".leasehold"), devtest.Ports(t))
	c.start()
	documented := func(prefix string) *exec.Cmd {
		line := strings.Fields(page.Code("sh", prefix+" "))
		command := exec.Command(strings.Replace(line[0], "leasehold", leasehold, 1), line[1:]...)
		command.Dir = dir
		return command
	}
	holder := func() string {
		out, err := documented("leasehold leases").CombinedOutput()
		require.NoError(t, err, "%s", out)
		return submatch(t, string(out), `(?m)^my-controller +(\S+)`)
	}

	first := devtest.Start(t, documented("./elect"))
	firstToken := awaitToken(t, first)
	second := devtest.Start(t, documented("./elect"))
	leader := awaitSubmatch(t, first, `(\S+) is working`)
	awaitSubmatch(t, second, `(?i)(attempting) to acquire`)
	assert.Equal(t, leader, holder())
	assert.NotContains(t, second.Output(), "working")

	require.NoError(t, first.Command.Process.Signal(syscall.SIGTERM))
	require.NoError(t, first.Wait(t))
	assert.NotEqual(t, leader, holder(), "the Lease was not released")
	assert.Greater(t, awaitToken(t, second), firstToken)

	c.stop()
	assert.Error(t, second.Wait(t))
	assert.Contains(t, second.Output(), "lost the Lease")
}

// buildDocumentedElector returns a directory with the binary elect. It builds with this module's requirements, so it needs no network.
func buildDocumentedElector(t *testing.T, page manual.Section) string {
	t.Helper()
	version, err := exec.Command("go", "list", "-m", "-f", "{{.Version}}", "k8s.io/client-go").Output()
	require.NoError(t, err)
	assert.Equal(t, strings.TrimSpace(string(version)), submatch(t, page.Text, `go get k8s.io/client-go@(\S+)`))

	dir := t.TempDir()
	source := filepath.Join(dir, "main.go")
	require.NoError(t, os.WriteFile(source, []byte(page.Code("go", "package main\n")), 0o644))
	out, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", filepath.Join(dir, "elect"), source).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return dir
}

func awaitToken(t *testing.T, p *devtest.Process) uint64 {
	t.Helper()
	token, err := strconv.ParseUint(awaitSubmatch(t, p, `working with fencing token (\d+)\n`), 10, 64)
	require.NoError(t, err)
	return token
}

// awaitSubmatch returns the first group of a pattern, once the output of a process matches it.
func awaitSubmatch(t *testing.T, p *devtest.Process, pattern string) string {
	t.Helper()
	compiled := regexp.MustCompile(pattern)
	p.Await(t, func() error {
		if !compiled.MatchString(p.Output()) {
			return fmt.Errorf("no output matches %q", pattern)
		}
		return nil
	})
	return submatch(t, p.Output(), pattern)
}

func submatch(t *testing.T, text, pattern string) string {
	t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	require.NotNil(t, found, "nothing matches %q in:\n%s", pattern, text)
	return found[1]
}
