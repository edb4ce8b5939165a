package e2e

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/devtest"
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

// contest is one election among real processes, which share a journal.
type contest struct {
	t                       *testing.T
	program, lease, journal string
	flags                   []string // for the program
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
func (c *contest) start(library, kubeconfig string) *contender {
	c.started++
	name := fmt.Sprint(library, "/", c.started)
	command := exec.Command(c.program, append(append([]string{"--kubeconfig", kubeconfig, "--lease", c.lease, "--name", name, "--journal", c.journal}, c.flags...), library)...)
	if library == "lock" {
		command = exec.Command(leasehold, "lock", c.lease, "-n", "default", "--kubeconfig", kubeconfig, "--duration", "25s", "--signal-mode", "command",
			"--", "bash", "-c", lockWork, "bash", name, c.journal)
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
