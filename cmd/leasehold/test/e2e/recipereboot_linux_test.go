package e2e

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

const rebootRecipe = "Reboot at most N hosts at a time"

// hostPrograms are a simulated host's programs, beside flock. Nothing else is on its PATH, so the real systemctl is out of reach. They run
// in the host's directory.
var hostPrograms = map[string]string{
	"hostname": `echo "$NAME"`,
	"systemctl": `case $* in
		reboot) : >down ;;
		"enable reboot-slot") : >enabled ;;
		*) exit 1 ;;
		esac`,
	// sleep returns when the test sends a line, so a waiting host costs nothing.
	"sleep": `: >asleep; read -r line <&3`,
	// The file fault runs in place of kubectl, and may call it.
	"kubectl": `[ ! -e fault ] || . ./fault; exec "$KUBECTL" "$@"`,
}

func TestRecipeRebootsAtMostTwoHostsAtATime(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	for _, scenario := range []struct {
		name string
		run  func(*fleet, *testing.T)
	}{
		{"TenHostsAllReboot", (*fleet).tenHosts},
		{"ASecondRunTakesNoSecondSlot", (*fleet).secondRun},
		{"AnInterruptedRunIsRepeated", (*fleet).interruptedRun},
		{"ALostResponseTakesNoSecondSlot", (*fleet).lostResponse},
		{"NoHostRebootsOrLeaksASlotDuringAnOutage", (*fleet).outage},
		{"AHostThatNeverReturnsKeepsItsSlotUntilItIsDeleted", (*fleet).lostHost},
		{"AHostFreesOnlyItsOwnSlot", (*fleet).othersSlot},
		{"AMistakeIsAnError", (*fleet).mistakes},
	} {
		if !t.Run(scenario.name, func(t *testing.T) {
			scenario.run(f, t)
			require.Empty(t, f.holders(t))
		}) {
			return // the next scenario needs free slots
		}
	}
}

func TestRecipeUnitForRebootsIsValid(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		lackClient(t, "no systemd-analyze")
	}
	dir, unit := t.TempDir(), recipe(t, rebootRecipe).Code("ini", "")
	writeExecutable(t, dir, "reboot-slot", "#!/bin/sh\n")
	file := filepath.Join(dir, "reboot-slot.service")
	require.NoError(t, os.WriteFile(file, []byte(strings.ReplaceAll(unit, "/usr/local/sbin", dir)), 0o644))
	out, err := exec.Command("systemd-analyze", "verify", file).CombinedOutput()
	require.NoError(t, err, "%s", out)
	assert.NotContains(t, string(out), "reboot-slot")
	// No systemd runs the unit here. By default, systemd gives up after five starts in 10 s.
	assert.Contains(t, unit, "\nRestart=on-failure\nRestartSec=10\n")
	assert.Contains(t, unit, "\nWantedBy=multi-user.target\n")
}

// tenHosts boots a host only when all the others are down or waiting, so that each has had its chance to take one slot too many.
func (f *fleet) tenHosts(t *testing.T) {
	var pending []*rebootHost
	for i := range 10 {
		pending = append(pending, f.host(t, fmt.Sprint("host", i+1)))
	}
	for _, h := range pending {
		h.start("reboot")
	}
	for len(pending) > 0 {
		var down []*rebootHost
		for _, h := range pending {
			if h.awaitDownOrWaiting(); h.has("down") {
				down = append(down, h)
			}
		}
		require.Len(t, down, 2)
		require.ElementsMatch(t, []string{down[0].name, down[1].name}, f.holders(t))
		for _, h := range down {
			h.bootAndFree()
		}
		pending = slices.DeleteFunc(pending, func(h *rebootHost) bool { return slices.Contains(down, h) })
		for _, h := range pending[:min(3, len(pending))] { // one more than there are slots
			h.wake()
		}
	}
}

func (f *fleet) secondRun(t *testing.T) {
	h := f.host(t, "host1")
	h.fault(`case $* in *create*) sleep ;; esac`)
	first := h.start("reboot")
	h.awaitDownOrWaiting()
	h.fault("")
	h.fails("reboot", "already running")
	h.wake()
	require.NoError(t, first.Wait(t))

	// The shutdown has begun, and the user is still logged in.
	h.reboot()
	require.NoError(t, h.start("free").Wait(t))
	require.Equal(t, []string{"host1"}, f.holders(t))
	h.bootAndFree()
}

func (f *fleet) interruptedRun(t *testing.T) {
	h := f.host(t, "host1")
	h.fault(`case $* in *create*) "$KUBECTL" "$@"; exec sleep ;; esac`)
	first := h.start("reboot")
	h.awaitDownOrWaiting()
	require.NoError(t, syscall.Kill(-first.Command.Process.Pid, syscall.SIGTERM))
	require.Error(t, first.Wait(t))
	require.NoError(t, exec.Command("flock", h.path("reboot-slot.lock"), "true").Run()) // its children have exited too
	f.repeat(t, h)
}

func (f *fleet) lostResponse(t *testing.T) {
	h := f.host(t, "host1")
	h.fault(`case $* in *create*) "$KUBECTL" "$@" >/dev/null; echo "unexpected EOF" >&2; exit 1 ;; esac`)
	h.fails("reboot", "unexpected EOF")
	f.repeat(t, h)

	// A retry of such a request finds the host's own slot.
	h.fault(`case $* in *create*) read -r body; echo "$body" | "$KUBECTL" "$@"; echo "$body" | "$KUBECTL" "$@"; exit ;; esac`)
	h.reboot()
	require.Equal(t, []string{"host1"}, f.holders(t))
	h.bootAndFree()
}

// repeat runs the command again on a host that has taken a slot, but is still up.
func (f *fleet) repeat(t *testing.T, h *rebootHost) {
	require.False(t, h.has("down"))
	require.Equal(t, []string{h.name}, f.holders(t))
	h.fault("")
	h.reboot()
	require.Equal(t, []string{h.name}, f.holders(t))
	h.bootAndFree()
}

func (f *fleet) outage(t *testing.T) {
	a, b, c := f.host(t, "host1"), f.host(t, "host2"), f.host(t, "host3")
	a.reboot()
	b.reboot()
	f.stop()
	c.fails("reboot", "refused")
	require.Error(t, a.boot().Wait(t), "systemd would not retry")
	require.Error(t, b.boot().Wait(t), "systemd would not retry")
	f.start(f.serveFlags...)
	require.NoError(t, a.startUnit().Wait(t))
	require.Equal(t, []string{"host2"}, f.holders(t))

	// The user reboots the other host again before its unit retries. That retry must leave the host a slot.
	b.reboot()
	require.NoError(t, b.startUnit().Wait(t))
	require.Equal(t, []string{"host2"}, f.holders(t))
	b.bootAndFree()
}

func (f *fleet) lostHost(t *testing.T) {
	lost, slow, next := f.host(t, "host1"), f.host(t, "host2"), f.host(t, "host3")
	lost.reboot()
	slow.reboot()
	waiting := next.start("reboot")
	next.awaitDownOrWaiting()
	require.False(t, next.has("down"))
	assert.Regexp(t, `waiting for:\nslot-1 +host1/.*\nslot-2 +host2/`, waiting.Output())

	assert.Regexp(t, `slot-1 +host1/.*\nslot-2 +host2/`, f.showAndFree(t))
	next.wake()
	require.NoError(t, waiting.Wait(t))
	require.Equal(t, []string{"host3", "host2"}, f.holders(t))
	slow.bootAndFree()
	next.bootAndFree()
}

func (f *fleet) othersSlot(t *testing.T) {
	late, longer, next := f.host(t, "host1"), f.host(t, "host10"), f.host(t, "host2")
	late.reboot()
	longer.reboot()

	// The slot changes hands after the host has read it.
	late.fault(`case $* in *delete*) sleep ;; esac`)
	unit := late.boot()
	late.awaitDownOrWaiting()
	f.showAndFree(t)
	next.reboot()
	late.fault("")
	late.wake()
	require.Error(t, unit.Wait(t))
	require.NoError(t, late.startUnit().Wait(t))
	require.Equal(t, []string{"host2", "host10"}, f.holders(t))
	longer.bootAndFree()
	next.bootAndFree()
}

func (f *fleet) mistakes(t *testing.T) {
	h := f.host(t, "host1")
	h.fails("", "usage")
	h.fails("rebot", "usage")
	for typo, message := range map[[2]string]string{
		{"-n reboot", "-n rebot"}:                 "Forbidden",
		{"namespaces/reboot", "namespaces/rebot"}: "Forbidden",
		{"slot-1", "Slot-1"}:                      "invalid",
		{"/kubeconfig", "/kubeconfg"}:             "no such file",
	} {
		h.install(strings.ReplaceAll(f.script, typo[0], typo[1]))
		h.fails("reboot", message)
	}
	h.install(f.script)
	h.reboot()
	h.install(strings.ReplaceAll(f.script, "namespaces/reboot", "namespaces/rebot")) // the user may not delete there
	require.Error(t, h.boot().Wait(t))
	require.Contains(t, h.last.Output(), "Forbidden")
	h.install(f.script)
	require.NoError(t, h.startUnit().Wait(t))

	f.createClient(t, h, strings.ReplaceAll(f.page.Code("sh", "leasehold kubeconfig"), "--group reboot", "--group rebot --force"))
	h.fails("reboot", "Forbidden")
}

// fleet is a cluster with the page's permissions.
type fleet struct {
	*cluster
	serveFlags []string
	page       manual.Section
	script     string
	programs   string // the directory of hostPrograms
	kubectl    kubectl
}

func newFleet(t *testing.T) *fleet {
	installed := kubectls(t)
	f := &fleet{page: recipe(t, rebootRecipe), programs: t.TempDir(), kubectl: installed[len(installed)-1]}
	f.script = f.page.Code("bash", "#!")
	flock, err := exec.LookPath("flock")
	require.NoError(t, err)
	require.NoError(t, os.Symlink(flock, filepath.Join(f.programs, "flock")))
	for name, text := range hostPrograms {
		writeExecutable(t, f.programs, name, "#!/bin/sh\n"+text+"\n")
	}
	permissions := filepath.Join(t.TempDir(), "reboot.yaml")
	require.NoError(t, os.WriteFile(permissions, []byte(f.page.Code("yaml", "")), 0o600))
	f.serveFlags = []string{"--rbac-path", permissions}
	f.cluster = startCluster(t, f.serveFlags...)
	return f
}

// host installs the recipe on a new host. GOGC makes its many calls of kubectl cheaper.
func (f *fleet) host(t *testing.T, name string) *rebootHost {
	h := &rebootHost{t: t, name: name, dir: t.TempDir()}
	h.unitArguments = submatch(t, f.page.Code("ini", ""), `\nExecStart=/usr/local/sbin/reboot-slot (.*)`)
	h.env = []string{"PATH=" + f.programs, "HOME=" + h.dir, "NAME=" + name, "KUBECTL=" + f.kubectl.path, "GOGC=off"}
	var err error
	h.wakeups, h.waker, err = os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { h.wakeups.Close(); h.waker.Close() })
	h.write("boot_id", rand.Text())
	h.install(f.script)
	f.createClient(t, h, f.page.Code("sh", "leasehold kubeconfig"))
	return h
}

// createClient runs the page's command, with a node in place of the host's proxy.
func (f *fleet) createClient(t *testing.T, h *rebootHost, line string) {
	line = strings.NewReplacer("host1", h.name, "--local-proxy", "--dir "+f.dir+" --server "+f.url(1)).Replace(line)
	require.NoError(t, startRecipe(t, h.dir, line).Wait(t))
	require.NoError(t, os.Rename(h.path("reboot-"+h.name+".kubeconfig"), h.path("kubeconfig")))
}

// holders returns the names of the hosts that hold a slot, in the order of the slots.
func (f *fleet) holders(t *testing.T) (hosts []string) {
	slots, err := f.leases(t, 1, "reboot").List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	for _, slot := range slots.Items {
		host, _, _ := strings.Cut(*slot.Spec.HolderIdentity, "/")
		hosts = append(hosts, host)
	}
	return hosts
}

// showAndFree runs the administrator's commands, which delete slot-1, and returns their output.
func (f *fleet) showAndFree(t *testing.T) string {
	dir := t.TempDir()
	require.NoError(t, os.Symlink(f.path("kubeconfig"), filepath.Join(dir, "admin.kubeconfig")))
	command := exec.Command("sh", "-ec", f.page.Code("sh", "kubectl"))
	command.Dir, command.Env = dir, []string{"PATH=" + f.programs, "HOME=" + dir, "KUBECTL=" + f.kubectl.path}
	out, err := command.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

// rebootHost is a simulated host. Its state is the files in its directory: see hostPrograms.
type rebootHost struct {
	t              *testing.T
	name, dir      string
	unitArguments  string // of the script, in ExecStart
	env            []string
	wakeups, waker *os.File         // the pipe that ends a sleep
	last           *devtest.Process // the script's latest run
}

func (h *rebootHost) install(script string) {
	own := strings.NewReplacer("/etc/reboot-slot/", h.dir+"/", "/run/", h.dir+"/", "/proc/sys/kernel/random/", h.dir+"/")
	writeExecutable(h.t, h.dir, "reboot-slot", own.Replace(script))
}

func (h *rebootHost) start(arguments string) *devtest.Process {
	command := exec.Command(h.path("reboot-slot"), strings.Fields(arguments)...)
	command.Dir, command.Env, command.ExtraFiles = h.dir, h.env, []*os.File{h.wakeups}
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	h.last = devtest.Start(h.t, command)
	return h.last
}

// reboot runs the command on a host that need not wait.
func (h *rebootHost) reboot() {
	h.t.Helper()
	require.NoError(h.t, h.finish("reboot"))
	require.True(h.t, h.has("down"))
}

// fails requires that the command exits with an error message, and leaves the host up.
func (h *rebootHost) fails(arguments, message string) {
	h.t.Helper()
	require.Error(h.t, h.finish(arguments))
	require.Contains(h.t, h.last.Output(), message)
	require.False(h.t, h.has("down"))
}

// finish runs the script to its end. It fails the test at once if the script waits for a slot.
func (h *rebootHost) finish(arguments string) error {
	h.t.Helper()
	p := h.start(arguments)
	p.Await(h.t, func() error {
		require.NotContains(h.t, p.Output(), "waiting")
		select {
		case <-p.Ended:
			return nil
		default:
			return errors.New("it is still running")
		}
	})
	return p.Wait(h.t)
}

func (h *rebootHost) awaitDownOrWaiting() {
	h.t.Helper()
	h.last.Await(h.t, func() error {
		if !h.has("down") && !h.has("asleep") {
			return fmt.Errorf("%s neither reboots nor waits", h.name)
		}
		return nil
	})
}

func (h *rebootHost) wake() {
	require.NoError(h.t, os.Remove(h.path("asleep")))
	_, err := h.waker.WriteString("\n")
	require.NoError(h.t, err)
}

// boot brings up a host that is down, and starts its unit.
func (h *rebootHost) boot() *devtest.Process {
	h.t.Helper()
	require.NoError(h.t, h.last.Wait(h.t))
	require.NoError(h.t, os.Remove(h.path("down")))
	require.True(h.t, h.has("enabled"), "the unit would not start")
	h.write("boot_id", rand.Text())
	return h.startUnit()
}

func (h *rebootHost) bootAndFree() {
	h.t.Helper()
	require.NoError(h.t, h.boot().Wait(h.t))
	require.False(h.t, h.has("down"))
}

func (h *rebootHost) startUnit() *devtest.Process { return h.start(h.unitArguments) }

// fault sets shell code that runs before each call of kubectl. A call that is in progress keeps the previous code.
func (h *rebootHost) fault(code string) {
	h.write("fault.new", code+"\n")
	require.NoError(h.t, os.Rename(h.path("fault.new"), h.path("fault")))
}

func (h *rebootHost) path(name string) string { return filepath.Join(h.dir, name) }

func (h *rebootHost) write(name, text string) {
	require.NoError(h.t, os.WriteFile(h.path(name), []byte(text), 0o600))
}

func (h *rebootHost) has(name string) bool {
	_, err := os.Stat(h.path(name))
	return err == nil
}
