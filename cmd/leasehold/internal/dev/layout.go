package dev

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
)

// Layout determines the ports of a development cluster, all on 127.0.0.1, and the paths of its files.
type Layout struct {
	Dir      string
	BasePort int
	Nodes    int
	// Kubernetes adds the ports and files for a kube-apiserver on the same machine.
	Kubernetes bool
}

// Offsets from the base port to the balancer's port and to the first peer and etcd ports. The nodes' API ports begin at the base port.
const (
	BalancerOffset = 50
	PeerOffset     = 100
	etcdOffset     = 200
)

// Validate returns an error if two listeners would share a port, if a port does not exist, or if Dir is empty.
func (l Layout) Validate() error {
	if l.Nodes < 1 || l.Nodes > BalancerOffset {
		return fmt.Errorf("--nodes: invalid value %d; must be between 1 and %d", l.Nodes, BalancerOffset)
	}
	highest := PeerOffset
	if l.Kubernetes {
		highest = etcdOffset
	}
	if last := l.BasePort + highest + l.Nodes - 1; l.BasePort < 1 || last > 65535 {
		return fmt.Errorf("--base-port: the cluster needs ports %d to %d, but ports must be between 1 and 65535", l.BasePort, last)
	}
	if l.Dir == "" {
		return errors.New("--dir: is required")
	}
	return nil
}

// ID names node k, counted from 1. It is also the node's directory and its kubeconfig context.
func (l Layout) ID(k int) string { return "node-" + strconv.Itoa(k) }

// API and Peer return the addresses of node k.
func (l Layout) API(k int) string  { return Loopback(l.BasePort + k - 1) }
func (l Layout) Peer(k int) string { return Loopback(l.BasePort + PeerOffset + k - 1) }
func (l Layout) etcd(k int) string { return Loopback(l.BasePort + etcdOffset + k - 1) }
func (l Layout) balancer() string  { return Loopback(l.BasePort + BalancerOffset) }

// etcdBalancer is the address of the balancer before the etcd ports. It lies below them, where no number of nodes reaches.
func (l Layout) etcdBalancer() string { return Loopback(l.BasePort + etcdOffset - 1) }

// Path returns a file's place in the cluster's directory.
func (l Layout) Path(parts ...string) string {
	return filepath.Join(append([]string{l.Dir}, parts...)...)
}

// checkPorts returns an error that lists the ports in use. Call it before anything is started.
func (l Layout) checkPorts() error {
	var taken []error
	try := func(address, purpose string) {
		listener, err := net.Listen("tcp", address)
		if err != nil {
			taken = append(taken, fmt.Errorf("cannot listen on %s for %s: %w", address, purpose, err))
			return
		}
		listener.Close()
	}
	for k := 1; k <= l.Nodes; k++ {
		try(l.API(k), l.ID(k))
		try(l.Peer(k), "the peer port of "+l.ID(k))
		if l.Kubernetes {
			try(l.etcd(k), "the etcd port of "+l.ID(k))
		}
	}
	try(l.balancer(), "the load balancer")
	if l.Kubernetes {
		try(l.etcdBalancer(), "the etcd load balancer")
	}
	if len(taken) > 0 {
		return fmt.Errorf("some ports are unavailable; choose another --base-port:\n%w", errors.Join(taken...))
	}
	return nil
}

// Loopback returns the address of a port of a development cluster.
func Loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
