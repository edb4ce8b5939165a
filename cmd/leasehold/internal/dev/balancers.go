package dev

import (
	"os"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup"
)

// The names of the balancers' processes and directories.
const (
	apiBalancerName  = "balancer"
	etcdBalancerName = "etcd-balancer"
)

// startBalancers starts the balancer of the API ports and, for a kube-apiserver, that of the etcd ports.
func (d *devCluster) startBalancers() error {
	err := d.startBalancer(apiBalancerName, d.layout.proxyFlags(d.layout.balancer(), d.pki, d.extra))
	if err != nil || !d.layout.Kubernetes {
		return err
	}
	return d.startBalancer(etcdBalancerName, d.layout.etcdProxyFlags(d.pki, d.extra))
}

func (d *devCluster) startBalancer(name string, flags []string) error {
	if err := os.MkdirAll(d.layout.Path(name), 0o700); err != nil {
		return err
	}
	p, err := startProcess(name, flags, d.layout.Path(name, "log"), d.layout.Path(name, "pid"))
	if err != nil {
		return err
	}
	d.mu.Lock()
	d.balancers = append(d.balancers, p)
	d.mu.Unlock()
	go d.reportEnd(p, "the nodes keep running without this load balancer")
	return nil
}

// proxyFlags are the flags of a balancer's process. It gets the --election-timeout among the nodes' extra flags too.
func (l Layout) proxyFlags(listen string, certs setup.Files, extra []string) []string {
	backends := make([]string, 0, l.Nodes)
	for k := 1; k <= l.Nodes; k++ {
		backends = append(backends, l.API(k))
	}
	flags := []string{
		"proxy",
		"--listen", listen,
		"--ca-file", certs.CA.Cert,
		"--backends", strings.Join(backends, ","),
		"--" + process.StdinFlag,
	}
	for i, flag := range extra {
		if strings.HasPrefix(flag, "--election-timeout=") || flag == "--election-timeout" || i > 0 && extra[i-1] == "--election-timeout" {
			flags = append(flags, flag)
		}
	}
	return flags
}

func (l Layout) etcdProxyFlags(certs setup.Files, extra []string) []string {
	ports := make([]string, 0, l.Nodes)
	for i := range l.Nodes {
		ports = append(ports, strconv.Itoa(l.BasePort+etcdOffset+i))
	}
	return append(l.proxyFlags(l.etcdBalancer(), certs, extra), "--forward-port", strings.Join(ports, ","))
}
