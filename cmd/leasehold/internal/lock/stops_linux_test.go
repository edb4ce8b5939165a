package lock

import (
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
)

// stops are the scenes that tell a requested stop from a failure.
var stops = map[string]func(*scene){
	"AStopIsRecordedWhateverTheExitStatus":    (*scene).requestedStop,
	"AStopIsRecordedIfTheCommandExitsFirst":   (*scene).stopOfAllProcesses,
	"AStopIsRecordedAfterCtrlC":               (*scene).stopByCtrlC,
	"AStopIsNotRecordedWithoutARequest":       (*scene).noRequestedStop,
	"AStopIsNotRecordedIfTheLeaseIsLostAfter": (*scene).lossDuringAStop,
}

// untilSignalled is the end of a script. Its short sleeps cover a signal that arrives just before a child starts.
const untilSignalled = `ulimit -c 0; echo ready; while :; do sleep 0.1; done`

// trapping starts a command with a shell's traps, and waits until they are set.
func (s *scene) trapping(traps string, flags ...string) *process {
	a := s.lock(`sh -c '`+traps+untilSignalled+`'`, flags...)
	a.awaitOutput("ready")
	return a
}

// recorded checks the Lease's record of the last run.
func (s *scene) recorded(status int, stopped bool) {
	s.t.Helper()
	lease, err := s.leases().Get(s.t.Context(), s.lease, metav1.GetOptions{})
	require.NoError(s.t, err)
	run := lastrun.Decode(lease.Annotations[lastrun.Annotation])
	require.NotNil(s.t, run)
	assert.Equal(s.t, status, run.ExitStatus)
	assert.Equal(s.t, stopped, run.Stopped, "stopped, with status %d", status)
}

func (s *scene) requestedStop() {
	for _, c := range []struct {
		signal      syscall.Signal
		traps, mode string
		status      int
	}{
		{syscall.SIGTERM, ``, signalCommand, 143},
		{syscall.SIGTERM, `trap "exit 0" TERM; `, signalGroup, 0},
		{syscall.SIGINT, `trap "exit 1" INT; `, signalCommand, 1},
		{syscall.SIGQUIT, `trap "exit 2" QUIT; `, signalGroup, 2},
	} {
		a := s.trapping(c.traps, "--signal-mode="+c.mode)
		s.signal(c.signal, a.pid())
		assert.Equal(s.t, c.status, a.status())
		s.recorded(c.status, true)
	}
	s.expect(`leasehold leases $LEASE`, 0, `^STOPPED: .* status 2\n`)
}

// stopOfAllProcesses acts as KillMode=control-group. The wrapper is too slow to forward the signal.
func (s *scene) stopOfAllProcesses() {
	a := s.trapping(`trap "exit 1" TERM; `)
	guard := s.child(a.pid())
	command := s.child(guard)
	s.signal(syscall.SIGSTOP, a.pid())
	s.await("the wrapper to stop", func() bool {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.pid()))
		return strings.Contains(string(status), "(stopped)")
	})
	s.signal(syscall.SIGTERM, a.pid(), guard, command)
	s.await("the command to exit", func() bool { return !s.runs(command) })
	s.signal(syscall.SIGCONT, a.pid())
	assert.Equal(s.t, 1, a.status())
	s.recorded(1, true)
}

func (s *scene) stopByCtrlC() {
	command := s.shell(`exec leasehold lock $LEASE -- sh -c 'trap "exit 20" INT; ` + untilSignalled + `'`)
	command.SysProcAttr.Setctty = true
	a, press := s.onTerminal(command)
	a.awaitOutput("ready")
	press(ctrlC, "")
	a.status()
	s.recorded(20, true)
}

func (s *scene) noRequestedStop() {
	for _, script := range []string{`exit 143`, `kill $$`} {
		assert.Equal(s.t, 143, s.lock(`sh -c '`+script+`'`).status())
		s.recorded(143, false)
	}
	a := s.trapping(``)
	s.signal(syscall.SIGABRT, a.pid())
	assert.Equal(s.t, 134, a.status())
	s.recorded(134, false)
	a = s.trapping(`trap "kill -KILL $$" TERM; `)
	s.signal(syscall.SIGTERM, a.pid())
	assert.Equal(s.t, 137, a.status())
	s.recorded(137, false)
}

func (s *scene) lossDuringAStop() {
	a := s.trapping(`trap "echo stopping" TERM; `)
	s.signal(syscall.SIGTERM, a.pid())
	a.awaitOutput("stopping")
	s.signal(syscall.SIGKILL, s.child(a.pid()))
	assert.Equal(s.t, statusLost, a.status())
	s.recorded(statusLost, false)
}
