package e2e

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// lockWork is the work of the program contender, for leasehold lock. It starts no process, so that it begins and ends at once.
const lockWork = `exec 3<> <(:) >>"$2"; note() { echo "$1 $LEASE_TOKEN ${EPOCHREALTIME/[.,]}"; }
trap "note $1; exit 0" TERM; trap "note $1; exit 1" USR1; while note $1; do read -t 0.05 -u 3; done`

// buildContender returns the path of the program contender.
func buildContender(t *testing.T, flags ...string) string {
	file := filepath.Join(t.TempDir(), "contender")
	out, err := exec.Command("go", append(append([]string{"build", "-ldflags=-s -w", "-o", file}, flags...), "./contender")...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return file
}

// buildReleasedContender returns the path of the program contender with the leaselock of a release, from the repository's history.
func buildReleasedContender(t *testing.T, release string) string {
	const source = "cmd/leasehold/leaselock"
	root, dir := repository(t), t.TempDir()
	extract := exec.Command("bash", "-o", "pipefail", "-c", `git archive "$(cat "$1")" "$2" | tar -x -C "$3"`,
		"bash", filepath.Join("cmd/leasehold/testdata/released", release, "COMMIT"), source, dir)
	extract.Dir = root
	out, err := extract.CombinedOutput()
	require.NoError(t, err, "%s", out)
	files := map[string]string{}
	for _, in := range []string{root, dir} {
		names, err := filepath.Glob(filepath.Join(in, source, "*.go"))
		require.NoError(t, err)
		for _, name := range names {
			files[filepath.Join(root, source, filepath.Base(name))] = map[string]string{dir: name}[in] // "" removes a file
		}
	}
	return buildContender(t, "-overlay", writeOverlay(t, files))
}

// writeOverlay returns a file for go build -overlay.
func writeOverlay(t *testing.T, replace map[string]string) string {
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "overlay.json")
	require.NoError(t, os.WriteFile(file, overlay, 0o600))
	return file
}

// contest is one election among real processes, which share a journal.
type contest struct {
	t                       *testing.T
	program, lease, journal string
	flags                   []string          // for the program
	others                  map[string]string // programs that replace the current one, by kinds such as "lock@v0.6.0"
	started                 int
}

// contender is a process in a contest.
type contender struct {
	*devtest.Process
	name string
}

// entry is a line of the journal.
type entry struct {
	name  string
	token uint64
	at    time.Time
}

func newContest(t *testing.T, program string, flags ...string) *contest {
	dir := t.TempDir()
	c := &contest{t: t, program: program, lease: strings.ToLower(rand.Text()), journal: filepath.Join(dir, "journal"), flags: flags}
	require.NoError(t, os.WriteFile(c.journal, nil, 0o600))
	return c
}

// start runs leasehold lock, or else a library of the program.
func (c *contest) start(kind, kubeconfig string) *contender {
	c.started++
	name := fmt.Sprint(kind, "/", c.started)
	library, _, _ := strings.Cut(kind, "@")
	command := exec.Command(c.program, append(append([]string{"--kubeconfig", kubeconfig, "--lease", c.lease, "--name", name, "--journal", c.journal}, c.flags...), library)...)
	if library == "lock" {
		command = exec.Command(leasehold, "lock", c.lease, "-n", "default", "--kubeconfig", kubeconfig, "--duration", "25s", "--signal-mode", "command",
			"--", "bash", "-c", lockWork, "bash", name, c.journal)
	}
	if other := c.others[kind]; other != "" {
		command.Path = other
	}
	p := &contender{devtest.Start(c.t, command), name}
	c.t.Cleanup(func() { p.send(syscall.SIGKILL) })
	return p
}

func (p *contender) send(signal syscall.Signal) { _ = p.Command.Process.Signal(signal) } // fails if it has exited

func (p *contender) exited() bool {
	select {
	case <-p.Ended:
		return true
	default:
		return false
	}
}

func (c *contest) entries() (entries []entry) {
	text, _ := os.ReadFile(c.journal) // newContest has created it
	for line := range strings.Lines(string(text)) {
		var e entry
		var microseconds int64
		if _, err := fmt.Sscanf(line, "%s %d %d\n", &e.name, &e.token, &microseconds); err == nil && strings.HasSuffix(line, "\n") {
			e.at = time.UnixMicro(microseconds)
			entries = append(entries, e)
		}
	}
	return entries
}
