package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
)

// devCluster is a development cluster of three nodes in a temporary directory.
type devCluster struct {
	Target
	dir  string
	port int // dev's --base-port
	stop func() error
}

// startCluster runs the command dev of a binary. The caller must call close.
func startCluster(ctx context.Context, binary string, basePort int, log io.Writer, flags ...string) (*devCluster, error) {
	dir, err := os.MkdirTemp("", "leasehold-bench-")
	if err != nil {
		return nil, err
	}
	c := &devCluster{dir: dir, port: basePort}
	dev := exec.Command(binary, append([]string{"dev", "--dir", dir, "--base-port", strconv.Itoa(basePort)}, flags...)...)
	if c.stop, err = startDev(ctx, dev, log); err != nil {
		return nil, fmt.Errorf("%s dev: %w", binary, err) // the directory stays: its logs tell why
	}
	c.Target, err = targetIn(filepath.Join(dir, "kubeconfig"), "")
	if err == nil && runtime.GOOS == "linux" {
		c.PIDs, err = c.pids() // /proc answers at once, while a request for metrics waits behind the load
	}
	if err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

func (c *devCluster) close() error { return errors.Join(c.stop(), os.RemoveAll(c.dir)) }

// etcd returns the etcd ports of a cluster with --kubernetes, without their balancer, and the certificates that it wrote for a
// kube-apiserver.
func (c *devCluster) etcd() (Etcd, error) {
	text, err := os.ReadFile(filepath.Join(c.dir, "kube-apiserver.flags"))
	if err != nil {
		return Etcd{}, err
	}
	flags := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		flags[name] = value
	}
	const etcdOffset = 200 // from dev's --base-port to its first etcd port
	var urls []string
	for i := range c.URLs {
		urls = append(urls, "https://127.0.0.1:"+strconv.Itoa(c.port+etcdOffset+i))
	}
	return Etcd{
		Endpoints: urls, Prefix: registryPrefix,
		CAFile: flags["--etcd-cafile"], CertFile: flags["--etcd-certfile"], KeyFile: flags["--etcd-keyfile"],
	}, nil
}

// pids returns the processes of the nodes.
func (c *devCluster) pids() ([]int, error) {
	pids := make([]int, len(c.URLs))
	for i := range pids {
		text, err := os.ReadFile(filepath.Join(c.dir, "node-"+strconv.Itoa(i+1), "pid"))
		if err != nil {
			return nil, err
		}
		if pids[i], err = strconv.Atoi(strings.TrimSpace(string(text))); err != nil {
			return nil, err
		}
	}
	return pids, nil
}

// targetIn returns the named context of a kubeconfig. For "" it returns the nodes, or the current context if there are none.
func targetIn(path, name string) (Target, error) {
	config, err := kubeconfig.Load(path)
	if err != nil {
		return Target{}, err
	}
	if name != "" {
		chosen, err := config.Context(name)
		if err != nil {
			return Target{}, err
		}
		return targetOf([]kubeconfig.Context{chosen}), nil
	}
	contexts, err := config.NodesOfOneCluster()
	if err != nil {
		return Target{}, err
	}
	return targetOf(contexts), nil
}

func targetOf(contexts []kubeconfig.Context) Target {
	target := Target{Token: contexts[0].Token, contexts: contexts}
	for _, context := range contexts {
		target.URLs = append(target.URLs, context.URL)
	}
	return target
}

// serving leaves out the nodes of a kubeconfig that do not serve, unless none does.
func (t Target) serving(ctx context.Context, warnings io.Writer) Target {
	if len(t.contexts) < 2 {
		return t
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	serves := make([]bool, len(t.contexts))
	var asking sync.WaitGroup
	for i, at := range t.contexts {
		asking.Go(func() { serves[i] = at.Serves(ctx) })
	}
	asking.Wait()
	if !slices.Contains(serves, true) {
		return t
	}
	var left []kubeconfig.Context
	for i, at := range t.contexts {
		if serves[i] {
			left = append(left, at)
		} else {
			fmt.Fprintf(warnings, "warning: %q is not ready and will receive no requests\n", at.URL)
		}
	}
	return targetOf(left)
}

// ownGroup keeps an interrupt from the terminal away from a child, so that this process decides when the child ends.
func ownGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// startDev starts a development cluster as a process and returns once it is ready. stop interrupts it and waits.
func startDev(ctx context.Context, dev *exec.Cmd, log io.Writer) (stop func() error, err error) {
	dev.SysProcAttr = ownGroup()
	dev.Stderr = log
	stdout, err := dev.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := dev.Start(); err != nil {
		return nil, err
	}
	stop = func() error {
		_ = dev.Process.Signal(os.Interrupt) // fails only when it has ended
		_, _ = io.Copy(io.Discard, stdout)   // ends with the process
		return dev.Wait()
	}
	undo := context.AfterFunc(ctx, func() { _ = dev.Process.Signal(os.Interrupt) })
	defer undo()
	lines := bufio.NewScanner(stdout)
	for lines.Scan() {
		fmt.Fprintln(log, lines.Text())
		if strings.HasPrefix(lines.Text(), "ready") {
			return stop, nil
		}
	}
	return nil, errors.Join(errors.New("the cluster did not become ready"), dev.Wait(), ctx.Err())
}
