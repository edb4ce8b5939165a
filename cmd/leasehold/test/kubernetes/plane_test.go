package kubernetes

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// route is the way of a kube-apiserver to its Leases.
type route string

const (
	toEtcd       route = "no override"
	toLeasehold  route = "the override"
	withoutCache route = "the override and no watch cache"
)

// controlPlane is what a live move begins with: a main etcd, an empty Leasehold that can reach it, and kube-apiservers.
type controlPlane struct {
	etcd      *etcdMembers
	leasehold *leasehold
	servers   []*apiserver
}

// startControlPlane starts all but the kube-apiservers, for which it runs the given program.
func startControlPlane(t *testing.T, program string, servers int, etcdFlags ...string) *controlPlane {
	return startControlPlaneOn(t, "etcd", program, servers, etcdFlags...)
}

func startControlPlaneOn(t *testing.T, etcd, program string, servers int, etcdFlags ...string) *controlPlane {
	p := &controlPlane{leasehold: newLeasehold(t)}
	p.etcd = newEtcdMembers(t, p.leasehold)
	p.etcd.program = etcd
	p.leasehold.serveFlags = p.etcd.clientFlags("--move-etcd-")
	p.leasehold.start(t)
	p.etcd.start(t, etcdFlags...)
	for i := range servers {
		server := newAPIServer(t, p.leasehold.path("kube-apiserver.kubeconfig"), p.etcd.endpoints())
		server.command = onHost(t, fmt.Sprint("host", i+1), program)
		p.servers = append(p.servers, server)
	}
	return p
}

// flags returns the flags of a kube-apiserver with a route.
func (p *controlPlane) flags(t *testing.T, r route) []string {
	flags := p.leasehold.flags(t)
	switch r {
	case toEtcd:
		return slices.DeleteFunc(flags, func(flag string) bool { return strings.HasPrefix(flag, "--etcd-servers-overrides=") })
	case withoutCache:
		return append(flags, "--watch-cache-sizes=leases.coordination.k8s.io#0,leasecandidates.coordination.k8s.io#0")
	}
	return flags
}

// onHost returns a command that runs a program with a host name of its own, after which kube-apiserver names its identity Lease.
func onHost(t *testing.T, host, program string) []string {
	args := []string{"--user", "--map-root-user", "--uts", "sh", "-c", `hostname "$0" && exec "$@"`, host}
	if out, err := exec.Command("unshare", append(args, "true")...).CombinedOutput(); err != nil {
		t.Logf("the kube-apiservers share one identity Lease, because unshare cannot set a host name: %v %s", err, out)
		return []string{program}
	}
	return slices.Concat([]string{"unshare"}, args, []string{programs[program]})
}
