package pki

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
)

// localProxy is a leasehold proxy on a client's own machine.
type localProxy struct {
	site       *site  // nil if init has recorded none
	kubeconfig string // the client's file
}

// servers returns the value of --server that --local-proxy stands for.
func (p localProxy) servers(given []string) ([]string, error) {
	switch {
	case len(given) > 0:
		return nil, errors.New("cannot be combined with --server")
	case p.site == nil:
		return nil, errors.New("run this command where you ran leasehold init, or specify its --dir")
	case slices.ContainsFunc(p.site.Nodes, func(node siteNode) bool { return node.uses(p.site.proxy().port) }):
		return nil, fmt.Errorf("a node uses port %d; run leasehold proxy with --backends and --ca-file on another port, and specify its URL with --server", p.site.proxy().port)
	}
	return []string{p.site.loopbackProxy().url()}, nil
}

func (p localProxy) bundlePath() string {
	return strings.TrimSuffix(p.kubeconfig, ".kubeconfig") + "-proxy.tar"
}

// addBundle adds the configuration of leasehold-proxy.service to out. It has no credentials, because every user can read it.
func (p localProxy) addBundle(out *output, by *Authority, trusted []byte) error {
	at := p.site.loopbackProxy()
	if by.tryName(at.host, time.Now()) != nil {
		return fmt.Errorf("%s is not permitted to sign %s, so clients could not verify the nodes at that address", by.files.Cert, at.host)
	}
	if p.site.NoPackage {
		return nil
	}
	nodes, err := kubeconfig.Encode(p.site.contexts(at.url()), trusted, "proxy", "")
	if err != nil {
		return err
	}
	env := proxyEnv("proxy", fmt.Sprintf("--listen %s --kubeconfig /etc/%s", at, bundle.ProxyKubeconfig))
	data, err := bundle.Archive(bundle.Files{bundle.ProxyKubeconfig: nodes, bundle.ProxyEnv: env}, time.Now())
	out.public(p.bundlePath(), data)
	return err
}

// tell prints how to start the proxy.
func (p localProxy) tell(out io.Writer) {
	name := func(path string) string { return printable.ShellWord(filepath.Base(path)) }
	if p.site.NoPackage {
		fmt.Fprintf(out, "copy the file to the client's machine, and keep this running there:\n  leasehold proxy --listen %s --kubeconfig %s\n",
			p.site.loopbackProxy(), name(p.kubeconfig))
		return
	}
	fmt.Fprintf(out, "on the host of a node, copy only the kubeconfig: the archive would replace the settings of that host's proxy\n"+
		"on any other machine, copy both files, install the leasehold package, and run:\n"+
		"  sudo tar -C /etc -xf %s && sudo systemctl enable --now leasehold-proxy\n", name(p.bundlePath()))
}
