package chart

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// hubAddress is where the pods reach the test. Their network has no link to the machine's.
const hubAddress = "192.0.2.1"

// host is a thread with a network and a host name of its own, which its sockets and processes inherit. It ends with the test.
type host struct {
	thread int
	work   chan func()
	ended  chan struct{}
}

// newHub returns the host with the bridge.
func newHub(t *testing.T) *host {
	hub, err := newHost(t, "hub")
	if err == nil {
		err = hub.ip("link add hub type bridge", "link set hub address 02:00:00:00:00:01 up", "address add "+hubAddress+"/24 dev hub")
	}
	if err != nil {
		t.Skipf("pods need root, network namespaces and iproute2: %v", err)
	}
	return hub
}

func newHost(t *testing.T, name string) (*host, error) {
	h := &host{work: make(chan func()), ended: make(chan struct{})}
	t.Cleanup(func() { close(h.ended) })
	go func() {
		runtime.LockOSThread() // for good, so that no other goroutine gets into the namespaces
		for {
			select {
			case work := <-h.work:
				work()
			case <-h.ended:
				return
			}
		}
	}()
	return h, h.do(func() error {
		h.thread = syscall.Gettid()
		if err := syscall.Unshare(syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS); err != nil {
			return err
		}
		return syscall.Sethostname([]byte(name))
	})
}

// attach returns a new host on the hub's bridge.
func (h *host) attach(t *testing.T, name, address string) *host {
	other, err := newHost(t, name)
	require.NoError(t, err)
	link := fmt.Sprint("pod", other.thread)
	require.NoError(t, h.ip(fmt.Sprintf("link add %s type veth peer name eth0 netns %d", link, other.thread), "link set "+link+" master hub up"))
	require.NoError(t, other.ip("link set lo up", "link set eth0 up", "address add "+address+"/24 dev eth0"))
	return other
}

func (h *host) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = h.do(func() (err error) {
		conn, err = (&net.Dialer{FallbackDelay: -1}).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

func (h *host) ip(commands ...string) error {
	return h.do(func() error {
		cmd := exec.Command("ip", "-batch", "-")
		cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("ip %q: %w: %s", commands, err, out)
		}
		return nil
	})
}

// lackedARoute returns nil once a connection from this host has failed as unreachable.
func (h *host) lackedARoute() error {
	return h.do(func() error { return exec.Command("sh", "-c", "nstat -as IpOutNoRoutes | grep -q IpOutNoRoutes").Run() })
}

func (h *host) do(work func() error) error {
	result := make(chan error)
	select {
	case h.work <- func() { result <- work() }:
		return <-result
	case <-h.ended:
		return net.ErrClosed
	}
}
