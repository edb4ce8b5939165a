package kubernetes

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

const (
	nodes = 3
	// The offsets from leasehold dev's base port to its first peer port and its first etcd port.
	peerOffset, etcdOffset = 100, 200
)

// leasehold is a leasehold dev --kubernetes. Its nodes are counted from 1.
type leasehold struct {
	*process
	dir        string
	port       int
	serveFlags []string // for every node, beside those of leasehold dev
}

func newLeasehold(t *testing.T) *leasehold {
	return &leasehold{dir: t.TempDir(), port: devtest.Ports(t)}
}

func (l *leasehold) start(t *testing.T) {
	flags := append([]string{"--kubernetes", "--"}, l.serveFlags...)
	l.process = newProcess(t, devtest.StartDev(t, programCommand("leasehold"), l.dir, l.port, flags...))
}

// restore replaces the stopped cluster by one with the objects of a backup.
func (l *leasehold) restore(t *testing.T, backup string) {
	var members []string
	for k := 1; k <= nodes; k++ {
		require.NoError(t, os.RemoveAll(l.path(nodeID(k), "data")))
		members = append(members, nodeID(k)+"="+loopback(l.port+peerOffset+k-1))
	}
	run(t, "leasehold", "snapshot", "restore", backup, "--data-dir", l.path(nodeID(1), "data"), "--id", nodeID(1), "--initial-cluster", strings.Join(members, ","))
	l.start(t)
}

func (l *leasehold) kill(t *testing.T, k int) {
	require.NoError(t, syscall.Kill(l.pid(t, nodeID(k)), syscall.SIGKILL))
}

// pid returns the process of a node or a balancer, which is named as its directory.
func (l *leasehold) pid(t *testing.T, name string) int {
	pid, err := strconv.Atoi(readFile(t, l.path(name, "pid")))
	require.NoError(t, err)
	return pid
}

// restart stops a node gracefully if it runs, starts it, and waits until it serves.
func (l *leasehold) restart(t *testing.T, k int) {
	run(t, "leasehold", "dev", "restart", strconv.Itoa(k), "--dir", l.dir)
}

// move runs a subcommand of leasehold move, logs its output and returns it.
func (l *leasehold) move(t *testing.T, args ...string) string {
	t.Helper()
	out := run(t, "leasehold", l.moveArgs(args...)...)
	t.Logf("leasehold move %s:\n%s", args[0], out)
	return out
}

func (l *leasehold) moveArgs(args ...string) []string {
	return slices.Concat([]string{"move"}, args, []string{"--kubeconfig", l.path("kubeconfig")})
}

// client returns an administrator's client of one node's own API.
func (l *leasehold) client(t *testing.T, k int) *kubernetes.Clientset {
	config, err := clientcmd.BuildConfigFromFlags("https://"+loopback(l.port+k-1), l.path("kubeconfig"))
	require.NoError(t, err)
	config.QPS = -1
	return kubernetes.NewForConfigOrDie(config)
}

// flags returns the flags that leasehold dev has written for kube-apiserver.
func (l *leasehold) flags(t *testing.T) []string {
	return strings.Split(readFile(t, l.path("kube-apiserver.flags")), "\n")
}

// flag returns the value of one of those flags.
func (l *leasehold) flag(t *testing.T, name string) string {
	for _, flag := range l.flags(t) {
		if value, found := strings.CutPrefix(flag, name+"="); found {
			return value
		}
	}
	t.Fatalf("kube-apiserver.flags has no %s", name)
	return ""
}

func (l *leasehold) path(parts ...string) string {
	return filepath.Join(l.dir, filepath.Join(parts...))
}

func nodeID(k int) string { return fmt.Sprint("node-", k) }
