package lock

import (
	"strings"
	"syscall"

	"github.com/stretchr/testify/assert"
	"golang.org/x/sys/unix"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// manners are the scenes in which lock behaves like any program that runs another.
var manners = map[string]func(*scene){
	"TheCommandInheritsAndGivesItsStatus": (*scene).statuses,
	"BadInputChangesNothing":              (*scene).badInput,
	"SignalsReachTheGroup":                (*scene).signals,
	"ASignalEndsTheWait":                  (*scene).signalledWaiter,
	"LeftoversEndBeforeTheRelease":        (*scene).leftovers,
	"ALeftoverInAnotherGroupGetsSIGTERM":  (*scene).strays,
	"AForeignProcIsRefused":               (*scene).foreignProc,
	"KeysWorkWhileLockHasTheTerminal":     (*scene).terminal,
}

// expect runs a shell's command line, in which L stands for leasehold lock with the scene's Lease.
func (s *scene) expect(line string, status int, output string) {
	s.t.Helper()
	p := s.start(s.shell(`L="leasehold lock $LEASE"; ` + line))
	assert.Equal(s.t, status, p.status(), line)
	assert.Regexp(s.t, output, p.Output(), line)
}

func (s *scene) statuses() {
	s.write("plain", "echo no interpreter named")
	s.write("orphan", "#!/no/such/interpreter\n")
	s.expect(`umask 027; LEASE_TOKEN=old $L -- sh -c 'umask; env | grep LEASE_TOKEN; echo "$@"' sh --help -- 'a b'`, 0, `^0027\nLEASE_TOKEN=\d+\n--help -- a b\n$`)
	s.expect(`exec 3<<<three; $L -- sh -c 'cat <&3' && test "$(ls /proc/self/fd)" = "$($L -- ls /proc/self/fd)"`, 0, `^three\n$`)
	s.expect(`env -u PATH "$(command -v leasehold)" lock $LEASE -- echo found`, 0, `^found\n$`)
	s.expect(`LISTEN_PID=$$ WATCHDOG_PID=1 exec $L -- sh -c 'echo $((LISTEN_PID - $$)) $WATCHDOG_PID'`, 0, `^0 1\n$`)
	s.expect(`$L -- ./plain`, 0, `^no interpreter named\n$`)
	s.expect(`$L --once 0 -- ./orphan || { echo $?; $L --once 0 -- echo ran; }`, 0, `cannot run "./orphan": failed to run its interpreter.*\n127\nran\n$`)
	s.expect(`leasehold -n default lock $LEASE -- sh -c 'exit 3'`, 3, `^$`)
	s.expect(`$L -- leasehold lock other-$LEASE -- $L -q -- echo ran`, 125, `^leasehold: .*would wait for itself.*\n$`)
	s.expect(`$L -q --once 1 -- true && $L -q --once 1 -- false`, 0, `^$`)
}

func (s *scene) badInput() {
	s.expect(`$L -- no-such-program`, 127, `cannot run "no-such-program"`)
	s.expect(`$L -- 'echo a | cat'`, 127, `put sh -c before it`)
	s.expect(`$L -- /etc/passwd`, 126, `permission denied`)
	s.expect(`$L true`, 125, `NAME -- COMMAND`)
	s.expect(`$L df -h`, 125, `NAME -- COMMAND`)
	s.expect(`$L -h`, 0, `Usage`)
	s.expect(`$L --once -- true`, 125, `--once: the key is missing`)
	s.expect(`$L --wiat 0 -- true`, 125, `unknown flag`)
	s.expect(`$L --once "" -- true`, 125, `--once: the key is empty`)
	s.expect(`for key in '$(date +%F)' %F '{{ ds }}' $'\x60date\x60' --keep-detached; do $L --once "$key" -- true; done`, 125, `^(.*not expanded by a shell.*\n){5}$`)
	s.expect(`$L --duration 14s -- true`, 125, `--duration`)
	s.expect(`leasehold lock Nightly_Backup -- true`, 125, `try "nightly-backup"`)
	s.expect(`leasehold lock -n a b/job -- true`, 125, `does not match --namespace`)
	s.expect(`$L --grace-period -1s -- true`, 125, `--grace-period`)
	s.expect(`$L --signal-mode all -- true`, 125, `must be group or command`)
	s.expect(`KUBECONFIG=missing KUBERNETES_SERVICE_HOST=127.0.0.1 $L -- true`, 125, `KUBECONFIG is "missing"`)
	s.expect(`sed -E '/^    (token|client-)/d; s/^  user:$/  user: {token: wrong}/' kubeconfig > wrong; $L --kubeconfig wrong -- true`, 125, `Unauthorized|credentials`)
	_, err := s.leases().Get(s.t.Context(), s.lease, metav1.GetOptions{})
	assert.ErrorContains(s.t, err, "not found")
}

func (s *scene) signals() {
	a := s.lock(`bash -c 'trap : TERM INT HUP QUIT USR1 USR2 ABRT ALRM; listen; :'`)
	a.awaitOutput("ready")
	for _, signal := range append([]syscall.Signal{syscall.SIGTERM}, forwarded...) {
		got := "got " + unix.SignalName(signal)
		before := strings.Count(a.Output(), got)
		s.signal(signal, a.pid())
		s.await(got, func() bool { return strings.Count(a.Output(), got) > before })
	}
}

func (s *scene) signalledWaiter() {
	s.holder("work A")
	b := s.waiter("B")
	guard := s.child(b.pid())
	waiting := s.child(guard)
	s.signal(syscall.SIGINT, b.pid())
	assert.Equal(s.t, 128+2, b.status())
	assert.False(s.t, s.runs(guard) || s.runs(waiting))

	c := s.waiter("C")
	s.signal(syscall.SIGKILL, s.child(c.pid()))
	assert.Equal(s.t, 125, c.status())

	d := s.waiter("D")
	s.signal(syscall.SIGWINCH, d.pid())
	s.signal(syscall.SIGABRT, d.pid())
	assert.Equal(s.t, 128+6, d.status())
	assert.NotContains(s.t, d.Output(), "goroutine")
}

func (s *scene) leftovers() {
	a := s.holder(`sh -c 'setsid work A deaf & until [ -e end ]; do sleep 0.2; done; exit 3'`, "--grace-period=1s")
	s.waiter("B")
	s.write("end", "")
	assert.Equal(s.t, 3, a.status())
	s.handOver("A", "B")
}

func (s *scene) strays() {
	s.write("server", `trap 'echo got TERM; exit' TERM; echo ready; while :; do sleep 0.1; done`)
	a := s.lock(`sh -c 'timeout 600 sh server; :'`)
	a.awaitOutput("ready")
	s.signal(syscall.SIGTERM, a.pid())
	assert.Equal(s.t, 128+15, a.status())
	assert.Contains(s.t, a.Output(), "got TERM")
}

func (s *scene) foreignProc() {
	const unshare = "unshare --user --map-current-user --pid --fork "
	if s.start(s.shell(unshare+"--mount-proc true")).status() != 0 {
		s.t.Skip("this user cannot make a PID namespace")
	}
	s.expect(unshare+`$L -- echo ran`, 125, `another PID namespace`)
	s.expect(unshare+`--mount-proc $L -- echo ran`, 0, `^ran\n$`)
}

func (s *scene) terminal() {
	command := s.shell(`PS1='outer> ' L="leasehold lock $LEASE --" exec bash --norc -i`)
	command.SysProcAttr.Setctty = true
	bash, press := s.onTerminal(command)
	bash.awaitOutput("outer> ")

	s.write("late", `echo ready; until [ -e go ]; do sleep 0.1; done; echo through`)
	press("$L ./late | cat\n", "ready")
	press("\x1a", "^Z")
	s.write("go", "")
	bash.awaitOutput("through")

	press("for i in 1 2; do leasehold lock $LEASE --grace-period 1h -- sh -c 'sleep 600 &'; echo next$i; done\n", "waiting up to")
	press("\x03", "outer> ")
	assert.Contains(s.t, bash.Output(), "terminated sleep")
	assert.NotContains(s.t, bash.Output(), "next1", "Ctrl-C must end the loop")
}
