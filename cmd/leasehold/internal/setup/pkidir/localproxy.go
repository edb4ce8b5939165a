package pkidir

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// LocalProxy is a leasehold proxy on a client's own machine.
type LocalProxy struct {
	Cluster    *Cluster // nil if init has recorded none
	Kubeconfig string   // the client's file
}

// Servers returns the value of --server that --local-proxy stands for.
func (p LocalProxy) Servers(given []string) ([]string, error) {
	switch {
	case len(given) > 0:
		return nil, errors.New("cannot be combined with --server")
	case p.Cluster == nil:
		return nil, errors.New("run this command where you ran `leasehold init`, or set --dir to the directory that it created")
	case slices.ContainsFunc(p.Cluster.Nodes, func(node Node) bool { return node.uses(p.Cluster.proxy().port) }):
		return nil, fmt.Errorf("a node already uses the proxy's port %d. Instead:\n  1. run `leasehold proxy` with --backends and --ca-file on another port\n  2. rerun this command with --server set to the proxy's URL, and without --local-proxy", p.Cluster.proxy().port)
	}
	return []string{p.Cluster.LoopbackProxy().URL()}, nil
}

func (p LocalProxy) bundlePath() string {
	return strings.TrimSuffix(p.Kubeconfig, ".kubeconfig") + "-proxy.tar"
}

// NeedsProxyBundle reports whether a client of this server gets the result of AddBundle. s may be nil.
func (s *Cluster) NeedsProxyBundle(server string) bool {
	return s != nil && !s.NoPackage && server == s.LoopbackProxy().URL()
}

// AddBundle adds the configuration of leasehold-proxy.service to out. It has no credentials, because every user can read it.
func (p LocalProxy) AddBundle(out *fileset.Set, trusted []byte) error {
	at := p.Cluster.LoopbackProxy()
	nodes, err := kubeconfig.Encode(p.Cluster.contexts(at.URL()), trusted, "proxy", "")
	if err != nil {
		return err
	}
	env := proxyEnv("proxy", fmt.Sprintf("--listen %s --kubeconfig /etc/%s", at, bundle.ProxyKubeconfig))
	data, err := bundle.Archive(bundle.Files{bundle.ProxyKubeconfig: nodes, bundle.ProxyEnv: env}, time.Now())
	out.Put(p.bundlePath(), data, 0o644)
	return err
}

// instructions says how to start the proxy.
func (p LocalProxy) instructions() string {
	name := func(path string) string { return printable.ShellWord(filepath.Base(path)) }
	if p.Cluster.NoPackage {
		return fmt.Sprintf("copy the kubeconfig to the client's machine, and keep this command running there:\n  leasehold proxy --listen %s --kubeconfig %s",
			p.Cluster.LoopbackProxy(), name(p.Kubeconfig))
	}
	return fmt.Sprintf("if the client runs on a node's host, copy only the kubeconfig, because the .tar file would overwrite that host's proxy settings\n"+
		"if it runs elsewhere, copy both files there, install the leasehold package, and run:\n"+
		"  sudo tar -C /etc -xf %s && sudo systemctl enable --now leasehold-proxy", name(p.bundlePath()))
}
