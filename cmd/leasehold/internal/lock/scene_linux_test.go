package lock

import (
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

const (
	// patience bounds every wait.
	patience = 90 * time.Second
	// nobody is the user of the contenders if root runs the tests.
	nobody = 65534
)

// scene is one Lease, and a directory with the file log, to which all work appends.
type scene struct {
	*server
	t          *testing.T
	lease, dir string
}

// together runs scenes side by side, whatever -parallel says: they mostly wait.
func (s *server) together(t *testing.T, scenes map[string]func(*scene)) {
	var all sync.WaitGroup
	for _, name := range slices.Sorted(maps.Keys(scenes)) {
		all.Go(func() { t.Run(name, func(t *testing.T) { scenes[name](s.scene(t)) }) })
		time.Sleep(10 * tick) // faster starts saturate two slow cores, and requests exceed their timeout
	}
	all.Wait()
}

func (s *server) scene(t *testing.T) *scene {
	dir, err := os.MkdirTemp(devtest.Dir(), "scene-")
	require.NoError(t, err)
	require.NoError(t, os.Chmod(dir, 0o777))
	sc := &scene{s, t, "lock-" + strings.ToLower(rand.Text()), dir}
	sc.write("log", "")
	sc.write("kubeconfig", sc.kubeconfig(s.address()))
	t.Cleanup(func() {
		for _, line := range slices.CompactFunc(sc.log(), func(a, b line) bool { return a.pid == b.pid }) {
			if sc.runs(line.pid) {
				_ = syscall.Kill(line.pid, syscall.SIGKILL)
			}
		}
	})
	return sc
}

func (s *scene) write(name, text string) {
	require.NoError(s.t, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o777))
	require.NoError(s.t, os.Chmod(filepath.Join(s.dir, name), 0o777))
}

func (s *scene) read(name string) string {
	data, _ := os.ReadFile(filepath.Join(s.dir, name)) // empty until it exists
	return string(data)
}

// kubeconfig returns one that reaches the server at other addresses, each under a context node-N.
func (s *server) kubeconfig(addresses ...string) string {
	config := api.NewConfig()
	config.CurrentContext, config.AuthInfos["user"] = "node-1", s.user
	for i, address := range addresses {
		name, cluster := fmt.Sprint("node-", i+1), s.cluster.DeepCopy()
		cluster.Server = "https://" + address
		config.Clusters[name], config.Contexts[name] = cluster, &api.Context{Cluster: name, AuthInfo: "user"}
	}
	data, err := clientcmd.Write(*config)
	if err != nil {
		panic(err)
	}
	return string(data)
}

// via returns the flag for a kubeconfig with other addresses.
func (s *scene) via(addresses ...string) string {
	name := rand.Text()
	s.write(name, s.kubeconfig(addresses...))
	return "--kubeconfig=" + name
}

func (s *scene) config(address string) *rest.Config {
	config, err := clientcmd.RESTConfigFromKubeConfig([]byte(s.kubeconfig(address)))
	require.NoError(s.t, err)
	return config
}

func (s *scene) leases() coordination.LeaseInterface {
	return coordination.NewForConfigOrDie(s.config(s.address())).Leases("default")
}

// shell returns a command of an ordinary user, in a session of its own. LEASE is the name of the scene's Lease.
func (s *scene) shell(script string, args ...string) *exec.Cmd {
	command := exec.Command("bash", append([]string{"-c", script, "bash"}, args...)...)
	command.Dir = s.dir
	command.Env = []string{"PATH=" + devtest.Dir() + ":" + os.Getenv("PATH"), "HOME=" + s.dir, "KUBECONFIG=" + filepath.Join(s.dir, "kubeconfig"), "LEASE=" + s.lease}
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if os.Getuid() == 0 {
		command.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	return command
}

// process is a program that a scene has started.
type process struct {
	*scene
	*devtest.Process
}

func (s *scene) start(command *exec.Cmd) *process {
	p := &process{s, devtest.Start(s.t, command)}
	s.t.Cleanup(func() { _ = command.Process.Kill() }) // it may be stopped, or ignore SIGTERM
	return p
}

// lock starts leasehold lock with a shell's command line.
func (s *scene) lock(line string, flags ...string) *process {
	return s.start(s.shell(`exec leasehold lock $LEASE "$@" -- `+line, flags...))
}

// holder starts a contender whose work is named A, and waits until it works.
func (s *scene) holder(line string, flags ...string) *process {
	a := s.lock(line, flags...)
	s.awaitWork("A")
	return a
}

// waiter starts a contender and waits until it has seen the holder.
func (s *scene) waiter(name string, flags ...string) *process {
	p := s.lock("work "+name, flags...)
	p.awaitOutput("waiting")
	return p
}

func (p *process) awaitOutput(text string) {
	p.t.Helper()
	p.await(text, func() bool { return strings.Contains(p.Output(), text) })
}

func (p *process) status() int {
	p.t.Helper()
	_ = p.Wait(p.t)
	return p.Command.ProcessState.ExitCode()
}

func (p *process) pid() int { return p.Command.Process.Pid }

// child returns the only child of a process.
func (s *scene) child(parent int) (pid int) {
	s.await("a child", func() bool {
		lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", parent))
		for _, list := range lists {
			text, _ := os.ReadFile(list)
			_, _ = fmt.Sscan(string(text), &pid)
		}
		return pid != 0
	})
	return pid
}

func (s *scene) signal(signal syscall.Signal, pids ...int) {
	for _, pid := range pids {
		if err := syscall.Kill(pid, signal); len(pids) == 1 { // one of several may end with another
			require.NoError(s.t, err)
		}
	}
}

// runs reports whether pid is a living process of this scene, other than the test.
func (s *scene) runs(pid int) bool {
	dir, _ := os.Readlink(fmt.Sprintf("/proc/%d/cwd", pid))
	return filepath.Base(dir) == filepath.Base(s.dir)
}

func (s *scene) await(what string, done func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(patience); !done(); time.Sleep(2 * tick) {
		require.True(s.t, time.Now().Before(deadline), "waited in vain for %s", what)
	}
}

// line is one of the log.
type line struct {
	name       string
	pid, token int
	at         time.Duration
}

func (s *scene) log() (lines []line) {
	for text := range strings.Lines(s.read("log")) {
		if fields := append(strings.Fields(text), ""); strings.HasSuffix(text, "\n") {
			number := func(i int) int { n, _ := strconv.Atoi(fields[i]); return n }
			lines = append(lines, line{fields[0], number(1), number(3), time.Duration(number(2))})
		}
	}
	return lines
}

func (s *scene) lines(name string) []line {
	return slices.DeleteFunc(s.log(), func(l line) bool { return l.name != name })
}

// awaitWork returns the first line of some work.
func (s *scene) awaitWork(name string) line {
	s.t.Helper()
	s.await("the work of "+name, func() bool { return len(s.lines(name)) > 0 })
	return s.lines(name)[0]
}

func (s *scene) last(name string) line { lines := s.lines(name); return lines[len(lines)-1] }

// awaitWorkUntil waits until some work has written a line at a time or after it.
func (s *scene) awaitWorkUntil(name string, at time.Duration) {
	s.t.Helper()
	s.await(name+" to work on", func() bool { return s.last(name).at >= at })
}

// handOver waits for the work of one contender, and checks that the other's has ended before. It returns the time between them.
func (s *scene) handOver(from, to string) time.Duration {
	s.t.Helper()
	first := s.awaitWork(to)
	assert.False(s.t, s.runs(s.last(from).pid), "%s still runs", from)
	s.awaitWorkUntil(to, first.at+3*tick)
	log, last := s.log(), s.last(from)
	assert.Less(s.t, slices.Index(log, last), slices.Index(log, first), "%s and %s overlap by %v", from, to, last.at-first.at)
	if last.token != 0 && first.token != 0 {
		assert.Greater(s.t, first.token, last.token)
	}
	return first.at - last.at
}
