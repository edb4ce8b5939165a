package lock

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httputil"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/guard"
)

// unattended are the scenes of jobs and services that nobody watches.
var unattended = map[string]func(*scene){
	"DescendantsFinishUnderTheLease":          (*scene).gracePeriod,
	"DescendantsThatStayAreReported":          (*scene).gracePeriodEnds,
	"OtherSignalsLeaveTheGracePeriodAlone":    (*scene).gracePeriodSignalled,
	"ARepeatedSignalEndsTheGracePeriod":       (*scene).gracePeriodInterrupted,
	"ALostLeaseEndsTheGracePeriod":            (*scene).gracePeriodCutOff,
	"ALostLeaseEndsDetachedHelpers":           (*scene).detachedCutOff,
	"ALostLeaseEndsAShutdown":                 (*scene).shutdownCutOff,
	"QuietStillReportsWhyAJobDidNotRun":       (*scene).quiet,
	"AReloadReachesOnlyTheCommand":            (*scene).commandOnly,
	"ALostLeaseEndsTheGroupInEverySignalMode": (*scene).commandOnlyCutOff,
	"AsPID1ItReapsOrphans":                    (*scene).orphans,
	"AStandbyIsReadyForSystemd":               (*scene).notifyUnit,
	"LeasesShowsTheLastRun":                   (*scene).lastRun,
	"AFullStoreDropsTheLastRunNotTheRelease":  (*scene).fullStore,
}

func (s *scene) gracePeriod() {
	a := s.holder(`sh -c 'setsid work A &'`, "--grace-period=1h")
	a.awaitOutput("waiting up to 1h0m0s (--grace-period) for ")
	s.waiter("B")
	s.awaitWorkUntil("A", guard.Now()+16*time.Second)
	s.signal(syscall.SIGUSR1, s.last("A").pid)
	assert.Zero(s.t, a.status())
	assert.NotContains(s.t, a.Output(), "terminated")
	s.handOver("A", "B")
}

func (s *scene) gracePeriodEnds() {
	for _, grace := range []string{"0", "2s"} {
		s.expect(`$L -q --grace-period `+grace+` -- sh -c 'sleep 600 & until [ $(cat /proc/$!/comm) = sleep ]; do :; done'`, 0,
			`^[^\n]*terminated sleep \(PID \d+\), still running after the command had exited[^\n]*\n$`)
	}
	s.expect(`leasehold leases $LEASE`, 0, `^WARNING: .* left processes that were terminated\n`)
}

func (s *scene) gracePeriodInterrupted() {
	a := s.holder(`sh -c 'work A deaf & exit 3'`, "--grace-period=1h", "--signal-mode=command")
	a.awaitOutput("waiting up to")
	s.signal(syscall.SIGTERM, a.pid())
	s.awaitWorkUntil("A", guard.Now()+5*time.Second)
	s.signal(syscall.SIGTERM, a.pid())
	assert.Equal(s.t, 3, a.status())
	assert.Contains(s.t, a.Output(), fmt.Sprintf("terminated work (PID %d),", s.last("A").pid))
	s.recorded(3, false) // it had failed before the signal
}

// gracePeriodSignalled sends a SIGQUIT that the command survives, and a SIGHUP after its exit.
func (s *scene) gracePeriodSignalled() {
	a := s.lock(`sh -c 'trap "" QUIT; echo ready; until [ -e end ]; do sleep 0.2; done; work A &'`, "--grace-period=1h")
	a.awaitOutput("ready")
	s.signal(syscall.SIGQUIT, a.pid())
	time.Sleep(7 * time.Second) // an earlier exit would count as a reaction to the signal
	s.write("end", "")
	s.awaitWork("A")
	a.awaitOutput("waiting up to")
	s.signal(syscall.SIGHUP, a.pid())
	s.awaitWorkUntil("A", guard.Now()+time.Second)
	s.signal(syscall.SIGUSR1, s.last("A").pid)
	assert.Zero(s.t, a.status())
	assert.NotContains(s.t, a.Output(), "terminated")
	s.recorded(0, false)
}

func (s *scene) gracePeriodCutOff() { s.cutOffWith(`sh -c 'work A deaf &'`, "--grace-period=1h") }

func (s *scene) commandOnlyCutOff() { s.cutOffWith(`sh -c 'work A deaf; :'`, "--signal-mode=command") }

func (s *scene) detachedCutOff() {
	s.cutOffWith(`sh -c 'setsid work A deaf & sleep 600 &'`, "--keep-detached", "--grace-period=1h")
}

// shutdownCutOff has the command send SIGTERM to lock, which has the PID of the outer shell.
func (s *scene) shutdownCutOff() {
	s.cutOffWith(`sh -c "work A deaf & until [ -s log ]; do sleep 0.1; done; kill $$; wait"`, "--grace-period=1h")
}

func (s *scene) cutOffWith(line string, flags ...string) {
	l := s.link(s.address())
	a := s.holder(line, append(flags, s.via(l.Address()))...)
	s.waiter("B")
	l.Cut()
	s.handOver("A", "B")
	assert.Equal(s.t, statusLost, a.status())
}

func (s *scene) quiet() {
	s.holder("work A", "--once=day-2")
	s.expect(`$L -q --once day-2 --wait 0 -- true`, 0, `^$`)
	s.expect(`$L -q --wait 0 -- true`, statusBusy, `^$`)
	s.expect(`$L -q --once day-1 -- true`, 125, `"day-2"\) sorts after this run's key \("day-1"`)
	s.expect(`$L -q --once day-3 --wait 0 -- true`, statusBusy, `still held by "\S+" since 2`)
	s.expect(`$L -q --wait 1s -- true`, statusBusy, `gave up after --wait 1s`)
	down := s.link(s.address())
	down.Close()
	s.lock("true", "-q", s.via(down.Address())).awaitOutput("trying again")
}

// commandOnly runs a server whose worker would exit on each of the signals.
func (s *scene) commandOnly() {
	a := s.holder(`sh -c 'work A & exec listen'`, "--signal-mode=command")
	a.awaitOutput("ready")
	b := s.waiter("B", "--signal-mode=command")
	standbyGuard := s.child(b.pid())
	waiting := s.child(standbyGuard)
	s.await("the standby's processes to start", func() bool {
		call, _ := os.ReadFile(fmt.Sprintf("/proc/%d/syscall", waiting))
		return strings.HasPrefix(string(call), fmt.Sprint(syscall.SYS_READ, " "))
	})
	for name, signal := range map[string]syscall.Signal{"HUP": syscall.SIGHUP, "USR1": syscall.SIGUSR1, "USR2": syscall.SIGUSR2} {
		s.signal(signal, a.pid(), b.pid(), standbyGuard, waiting)
		a.awaitOutput("got SIG" + name)
	}
	s.signal(syscall.SIGTERM, a.pid())
	a.awaitOutput("got SIGTERM")
	s.awaitWorkUntil("A", guard.Now()+time.Second)
	s.signal(syscall.SIGKILL, s.child(s.child(a.pid())))
	assert.Equal(s.t, 128+9, a.status())
	assert.Contains(s.t, a.Output(), "terminated work", "after a request to stop SIGTERM comes at once")
	s.handOver("A", "B")
}

// orphans makes them as a container's exec probe does: from a process that has entered the namespace.
func (s *scene) orphans() {
	const unshare = "unshare --user --map-root-user --pid --fork --kill-child --mount-proc "
	if s.start(s.shell(unshare+"true")).status() != 0 {
		s.t.Skip("this user cannot make a PID namespace")
	}
	a := s.start(s.shell("exec " + unshare + "leasehold lock $LEASE -- sh -c 'echo ready; exec sleep 600'"))
	a.awaitOutput("ready")
	init := s.child(a.pid())
	s.expect(fmt.Sprintf(`for i in 1 2 3; do nsenter -t %d --user --preserve-credentials --pid sh -c 'sleep 0.2 &' || exit; done`, init), 0, `^$`)
	s.await("the guard to be the only child", func() bool {
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", init, init))
		return len(strings.Fields(string(children))) <= 1
	})
	s.signal(syscall.SIGTERM, init)
	assert.Equal(s.t, 128+15, a.status())
}

func (s *scene) lastRun() {
	host, err := os.Hostname()
	require.NoError(s.t, err)
	s.expect(`leasehold lock default/$LEASE --once day-1 -- true; leasehold leases $LEASE`, 0,
		`(?s)^healthy: the last run, \d+s ago on `+host+`, succeeded\n.*Once key: +day-1\n`)
	s.expect(`$L --once day-2 -- sh -c 'exit 3'; $L -q --once day-2 -- true; leasehold leases -A $LEASE`, 0,
		`(?s)^FAILED: .*run FAILED \d+s ago\n.*Host: +`+host+`\n.*Exit status: +3\n$`)
	listed := s.start(s.shell(`leasehold leases $LEASE -o json`))
	require.Zero(s.t, listed.status())
	var document struct {
		Leases []struct {
			Once    string
			LastRun lastrun.Run
		}
	}
	require.NoError(s.t, json.Unmarshal([]byte(listed.Output()), &document))
	assert.Equal(s.t, "day-2", document.Leases[0].Once)
	assert.Equal(s.t, 3, document.Leases[0].LastRun.ExitStatus)
	s.holder("work A")
	s.expect(`leasehold leases $LEASE`, 0, `Running: +since .* on `+host+`\nEarlier run: +exited with status 3\n`)
}

func (s *scene) fullStore() {
	full := s.through(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if body, _ := httputil.DumpRequest(r, true); strings.Contains(string(body), lastrun.Annotation) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, `{"apiVersion":"v1","kind":"Status","status":"Failure","code":403,"reason":"Forbidden","message":"exceeded quota"}`)
			return
		}
		server.ServeHTTP(w, r)
	})
	s.expect(`$L -- true && $L `+full+` -- true && leasehold leases $LEASE`, 0, `^NO HOLDER: .*\n\n.*\n.*last renewed.*\n$`)
}
