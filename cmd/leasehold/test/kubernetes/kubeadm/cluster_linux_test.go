package kubeadm

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"
)

const (
	repository = "../../../../.."
	// patience bounds every wait.
	patience = 6 * time.Minute
	poll     = 500 * time.Millisecond
	// balancerHost has the switch and the API's balancer.
	balancerHost = 0

	nodeReady      = "curl -fsSk -m 5 https://127.0.0.1:7443/readyz"
	apiServerReady = "curl -fsSk -m 5 https://127.0.0.1:6443/readyz"
	startAPIServer = "mv /etc/kubernetes/kube-apiserver.yaml /etc/kubernetes/manifests/"
)

var hosts = []int{1, 2, 3}

// cluster is a running cluster of cluster.sh.
type cluster struct {
	dir      string
	programs string // the directory of provide.sh
}

// startCluster returns a cluster that ends with the test, also if the test's process is killed. With LEASEHOLD_KUBEADM_KEEP the cluster
// stays below that directory, and a later run takes it as it is. verb and args are those of cluster.sh, without the programs.
func startCluster(t *testing.T, verb string, args ...string) *cluster {
	programs := os.Getenv("LEASEHOLD_KUBEADM_PROGRAMS")
	if programs == "" {
		t.Skip("run make kubeadm")
	}
	before := machineSettings()
	t.Cleanup(func() { assert.Equal(t, before, machineSettings(), "the cluster has changed the machine") })
	klog.SetLogger(klog.Logger{}) // client-go reports each restart that the test causes
	c := &cluster{programs: programs}
	if keep := os.Getenv("LEASEHOLD_KUBEADM_KEEP"); keep != "" {
		require.NoError(t, os.MkdirAll(keep, 0o755))
		c.dir = filepath.Join(keep, t.Name())
	} else {
		c.dir = "/var/tmp/leasehold-kubeadm-" + strconv.Itoa(os.Getpid()) // /tmp may be memory
		c.guard(t)
	}
	t.Cleanup(func() {
		if t.Failed() {
			c.saveLogs(t, filepath.Join(programs, "logs", t.Name()))
		}
	})
	if _, err := os.Stat(filepath.Join(c.dir, "ready")); err != nil {
		c.do(t, append([]string{verb, programs}, args...)...)
	}
	return c
}

// do runs cluster.sh.
func (c *cluster) do(t *testing.T, args ...string) {
	t.Helper()
	began := time.Now()
	out, err := c.script(t.Context(), args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	t.Logf("cluster.sh %s took %v", strings.Join(args, " "), time.Since(began).Round(time.Second))
}

// machineSettings returns what a kubelet or kube-proxy would set for the whole machine.
func machineSettings() map[string]string {
	values := map[string]string{}
	for _, name := range []string{"vm/overcommit_memory", "vm/panic_on_oom", "kernel/panic", "kernel/panic_on_oops", "kernel/keys/root_maxkeys",
		"kernel/keys/root_maxbytes", "net/ipv4/ip_forward"} {
		value, _ := os.ReadFile("/proc/sys/" + name)
		values[name] = string(value)
	}
	return values
}

// guard starts a process that outlives this one, and removes the cluster once its input is closed.
func (c *cluster) guard(t *testing.T) {
	guard := c.script(context.Background(), "guard")
	guard.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	input, err := guard.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, guard.Start())
	t.Cleanup(func() {
		assert.NoError(t, input.Close())
		assert.NoError(t, guard.Wait(), "try CLUSTER=%s cluster.sh down", c.dir)
	})
}

func (c *cluster) saveLogs(t *testing.T, dir string) {
	out, err := exec.Command("sh", "-ec", `rm -rf "$1"; mkdir -p "$1"; cd "$2"; cp -r --parents host?/var/log "$1"`, "sh", dir, c.dir).CombinedOutput()
	if assert.NoError(t, err, "%s", out) {
		t.Logf("the hosts' logs are in %s", dir)
	}
}

func (c *cluster) script(ctx context.Context, args ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, "./cluster.sh", args...)
	command.Env = append(os.Environ(), "CLUSTER="+c.dir)
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	command.WaitDelay = time.Second
	return command
}

// shared returns the path on this machine of a file in the directory where all hosts run their commands. It saves copying between hosts.
func (c *cluster) shared(name string) string { return filepath.Join(c.dir, "shared", name) }

// try runs a script on a host, until the first command fails.
func (c *cluster) try(host int, script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	out, err := c.script(ctx, "on", strconv.Itoa(host), "bash", "-euo", "pipefail", "-c", "cd /shared\n"+script).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("host%d: %s\n%s%w", host, script, out, err)
	}
	return strings.TrimSpace(string(out)), err
}

func (c *cluster) on(t *testing.T, host int, script string) string {
	t.Helper()
	out, err := c.try(host, script)
	require.NoError(t, err)
	return out
}

// await repeats a script until it succeeds.
func (c *cluster) await(t *testing.T, host int, script string) {
	t.Helper()
	await(t, func() error {
		_, err := c.try(host, script)
		return err
	})
}

func await(t *testing.T, check func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for err := check(); err != nil; err = check() {
		require.True(t, time.Now().Before(deadline), "%v", err)
		time.Sleep(poll)
	}
}

// client returns the configuration of an administrator who reaches the API through its balancer, on connections of its own.
func (c *cluster) client(t *testing.T) *rest.Config { return c.clientOf(t, balancerHost) }

// clientOf is client for one host's kube-apiserver.
func (c *cluster) clientOf(t *testing.T, host int) *rest.Config {
	config, err := clientcmd.BuildConfigFromFlags("", c.shared("admin.conf"))
	require.NoError(t, err)
	network := "/proc/" + c.processOn(t, balancerHost) + "/ns/net"
	config.QPS, config.Proxy = -1, http.ProxyURL(nil)
	config.Dial = func(context.Context, string, string) (net.Conn, error) {
		return dialWithin(network, fmt.Sprintf("10.99.0.1%d:6443", host))
	}
	return config
}

// processOn returns the ID, on this machine, of a process in the host's network.
func (c *cluster) processOn(t *testing.T, host int) string {
	pid, err := os.ReadFile(filepath.Join(c.dir, fmt.Sprintf("host%d.pid", host)))
	require.NoError(t, err)
	return strings.TrimSpace(string(pid))
}

// dialWithin connects from another network namespace. A socket stays in the namespace of the thread that made it.
func dialWithin(network, address string) (net.Conn, error) {
	runtime.LockOSThread()
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	defer own.Close()
	other, err := os.Open(network)
	if err != nil {
		return nil, err
	}
	defer other.Close()
	if err := unix.Setns(int(other.Fd()), unix.CLONE_NEWNET); err != nil {
		return nil, err
	}
	conn, err := net.Dial("tcp", address)
	if unix.Setns(int(own.Fd()), unix.CLONE_NEWNET) == nil {
		runtime.UnlockOSThread()
	}
	return conn, err
}
