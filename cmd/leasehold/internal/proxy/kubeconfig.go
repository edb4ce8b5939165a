package proxy

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// rereadEvery is the interval at which --kubeconfig is read. Polling also notices swapped symbolic links.
const rereadEvery = 2 * time.Second

// nodeList maps the host:port of each node to the TLS configuration for its health checks.
type nodeList map[string]*tls.Config

func (l nodeList) addresses() []string { return slices.Sorted(maps.Keys(l)) }

// nodeFile is the file of --kubeconfig.
type nodeFile struct {
	path    string
	context string                   // "" is the current one, until configure has read its name
	nodes   atomic.Pointer[nodeList] // the last valid content
	failure string                   // the error that reload logged last
}

// configure reads the file, and sets the backends of config.
func (f *nodeFile) configure(config *Config) error {
	raw, err := kubeconfig.ReadFile(f.path)
	if err != nil {
		return err
	}
	nodes, err := nodesIn(raw, f.path, f.context)
	if err != nil {
		return err
	}
	if !kubeconfig.IsNode(raw.CurrentContext) { // a node's context goes with its member
		f.context = raw.CurrentContext
	}
	f.nodes.Store(&nodes)
	config.Backends = nodes.addresses()
	config.tlsOf = func(address string) *tls.Config { return (*f.nodes.Load())[address] }
	return nil
}

// follow applies the changes of the file until ctx ends.
func (f *nodeFile) follow(ctx context.Context, p *Proxy, hangup <-chan os.Signal) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-hangup:
			f.failure = ""
		case <-time.After(rereadEvery):
		}
		f.reload(p)
	}
}

func (f *nodeFile) reload(p *Proxy) {
	if info, err := os.Stat(f.path); err == nil && !info.Mode().IsRegular() { // a pipe can be read only once
		return
	}
	next, err := readNodes(f.path, f.context)
	if err == nil && !slices.ContainsFunc(f.nodes.Load().addresses(), func(address string) bool { return next[address] != nil }) {
		err = errors.New("the new kubeconfig contains none of the current backends, so it may be for another cluster; restart the proxy to use the new kubeconfig")
	}
	if err != nil {
		if err.Error() != f.failure {
			p.config.Logger.Error("failed to reload the kubeconfig; still using the previous backends", "error", printable.Line(err.Error()))
		}
		f.failure = err.Error()
		return
	}
	if current := f.nodes.Swap(&next); f.failure != "" || !slices.Equal(current.addresses(), next.addresses()) {
		p.config.Logger.Info("reloaded the kubeconfig", "backends", next.addresses())
		p.checker.setBackends(next.addresses())
	}
	f.failure = ""
}

// readNodes returns the nodes of a context's cluster. It reads no credentials and runs no plugin.
func readNodes(path, contextName string) (nodeList, error) {
	raw, err := kubeconfig.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return nodesIn(raw, path, contextName)
}

func nodesIn(raw *api.Config, path, contextName string) (nodeList, error) {
	if raw.CurrentContext = cmp.Or(contextName, raw.CurrentContext); raw.CurrentContext == "" {
		return nil, fmt.Errorf("%q has no current context; select one with --context", path)
	}
	for _, entry := range raw.Contexts {
		raw.AuthInfos[entry.AuthInfo] = api.NewAuthInfo()
	}
	config := kubeconfig.New(*raw, path)
	same, err := config.SameCluster("")
	if err != nil {
		return nil, err
	}
	nodes := nodeList{}
	for _, name := range slices.Sorted(maps.Keys(raw.Contexts)) {
		if !kubeconfig.IsNode(name) || raw.Contexts[name].AuthInfo != raw.Contexts[raw.CurrentContext].AuthInfo {
			continue
		}
		node, err := config.Context(name)
		if err != nil { // SameCluster skips it, but a typo must not remove a backend
			return nil, err
		}
		address, err := addressOf(node)
		if err == nil && slices.ContainsFunc(same, func(c kubeconfig.Context) bool { return c.URL == node.URL }) {
			nodes[address], err = trustOf(node)
		}
		if err != nil {
			return nil, fmt.Errorf("%q: context %q: server %q: %w", path, name, node.URL, err)
		}
	}
	if len(nodes) == 0 {
		return nil, fmt.Errorf("no backends found: %q has no node-* contexts in the same cluster as the current context, %q. The proxy needs one context for each node. Create the file with `leasehold kubeconfig`, or use --backends",
			path, raw.CurrentContext)
	}
	return nodes, nil
}

func addressOf(node kubeconfig.Context) (string, error) {
	server, err := url.Parse(node.URL)
	if err != nil || server.Scheme != "https" || server.Path != "" {
		return "", errors.New("must be https://HOST:PORT")
	}
	address := net.JoinHostPort(server.Hostname(), cmp.Or(server.Port(), "443"))
	return address, checkBackend(address)
}

func trustOf(node kubeconfig.Context) (*tls.Config, error) {
	var base http.Transport
	if _, err := node.Transport(&base); err != nil {
		return nil, err
	}
	if base.TLSClientConfig == nil || base.TLSClientConfig.RootCAs == nil {
		return nil, errors.New("certificate-authority or certificate-authority-data is required")
	}
	return base.TLSClientConfig, nil
}
