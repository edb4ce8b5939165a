package leaselock

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"sort"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/cert"
)

// cluster is an immutable snapshot of a kubeconfig and the files that it names.
type cluster struct {
	servers []*server // the first is that of the selected context
	file    *api.Config
	digest  string
}

// server is one context of a kubeconfig.
type server struct {
	context string
	url     *url.URL
	config  *rest.Config // names no files
	cas     []string     // the public keys of the trusted CAs, sorted; empty for the system's
	node    bool         // a node-* context has this URL
}

// localProxy reports whether s is a proxy on this machine for nodes that are reachable without it. The kubeconfigs of all clusters can have
// its URL. For Pods, such a URL is a port forward instead, and their own names do not resolve.
func (c *cluster) localProxy(s *server) bool {
	local := func(s *server) bool {
		return s.url.Hostname() == "localhost" || net.ParseIP(s.url.Hostname()).IsLoopback()
	}
	node := c.servers[len(c.servers)-1]
	return !s.node && local(s) && !local(node) && !strings.Contains(node.url.Host, ".svc.")
}

func (s *server) anonymous() bool {
	c := s.config
	return len(c.CertData) == 0 && c.BearerToken+c.Username == "" && c.ExecProvider == nil && c.AuthProvider == nil
}

// readCluster reads the named context, or the current one for "" and for a removed node, and the nodes of its cluster.
func readCluster(path, context string) (*cluster, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	file, err := clientcmd.Load(data)
	if err != nil {
		return nil, err
	}
	for _, entry := range file.Clusters {
		entry.LocationOfOrigin = path
	}
	for _, entry := range file.AuthInfos {
		entry.LocationOfOrigin = path
	}
	if err := clientcmd.ResolveLocalPaths(file); err != nil {
		return nil, err
	}
	replaced := isNode(context) && file.Contexts[context] == nil && isNode(file.CurrentContext)
	if context == "" || replaced {
		context = file.CurrentContext
	}
	if context == "" {
		return nil, errors.New("current-context is not set")
	}
	first, err := readServer(file, context)
	if err != nil {
		return nil, fmt.Errorf("context %q: %w", context, err)
	}
	servers, err := withNodes(file, first)
	if err != nil {
		return nil, err
	}
	hash := sha256.New()
	hash.Write(data)
	for _, s := range servers {
		hash.Write(bytes.Join([][]byte{nil, s.config.CAData, s.config.CertData, s.config.KeyData, []byte(s.config.BearerToken)}, []byte{0}))
	}
	return &cluster{servers, file, string(hash.Sum(nil))}, nil
}

func readServer(file *api.Config, context string) (*server, error) {
	switch entry := file.Contexts[context]; {
	case entry == nil:
		return nil, errors.New("not found")
	case file.Clusters[entry.Cluster] == nil:
		return nil, fmt.Errorf("cluster %q not found", entry.Cluster)
	case entry.AuthInfo != "" && file.AuthInfos[entry.AuthInfo] == nil: // client-go would connect anonymously
		return nil, fmt.Errorf("user %q not found", entry.AuthInfo)
	}
	config, err := clientcmd.NewNonInteractiveClientConfig(*file, context, &clientcmd.ConfigOverrides{}, nil).ClientConfig()
	if err != nil {
		return nil, err
	}
	if err := rest.LoadTLSFiles(config); err != nil {
		return nil, err
	}
	config.BearerToken = strings.TrimSpace(config.BearerToken)
	for path, size := range map[*string]int{&config.CAFile: len(config.CAData), &config.CertFile: len(config.CertData),
		&config.KeyFile: len(config.KeyData), &config.BearerTokenFile: len(config.BearerToken)} {
		if *path != "" && size == 0 {
			return nil, fmt.Errorf("%q is empty", *path)
		}
		*path = "" // or client-go would reload it, even if it now belongs to another cluster
	}
	if _, err := rest.TLSConfigFor(config); err != nil {
		return nil, err
	}
	s := &server{context: context, config: config, node: isNode(context)}
	if s.url, _, err = rest.DefaultServerURL(strings.TrimRight(config.Host, "/"), "", schema.GroupVersion{}, rest.IsConfigTransportTLS(*config)); err != nil {
		return nil, err
	}
	if len(config.CAData) > 0 {
		if s.cas, err = publicKeys(config.CAData); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// publicKeys returns those of the certificates in a PEM file, sorted.
func publicKeys(data []byte) (keys []string, err error) {
	cas, err := cert.ParseCertsPEM(data)
	if err != nil {
		return nil, err
	}
	for _, ca := range cas {
		keys = append(keys, string(ca.RawSubjectPublicKeyInfo))
	}
	sort.Strings(keys)
	return keys, nil
}

// withNodes returns first and the other nodes of its cluster, by the rules of kubeconfig.SameCluster in the main module: a node has the same
// user, CAs and path. If another context could own the nodes too, they count only for one that is named cluster or has a node's URL.
func withNodes(file *api.Config, first *server) ([]*server, error) {
	servers, rival := []*server{first}, false
	seen := map[string]bool{}
	for name, entry := range file.Contexts {
		if name == first.context || entry.AuthInfo != file.Contexts[first.context].AuthInfo {
			continue
		}
		other, err := readServer(file, name)
		switch {
		case err != nil && isNode(name):
			return nil, fmt.Errorf("context %q: %w", name, err)
		case err != nil, strings.Join(other.cas, "") != strings.Join(first.cas, ""), other.url.Path != first.url.Path, other.url.Scheme != first.url.Scheme:
		case other.url.Host == first.url.Host:
			first.node = first.node || other.node
		case !other.node:
			rival = true
		case !seen[other.url.Host]:
			servers, seen[other.url.Host] = append(servers, other), true
		}
	}
	if rival && !first.node && first.context != "cluster" {
		return servers[:1], nil
	}
	return servers, nil
}

// checkSuccessor returns an error unless next shares a CA and a server with c. Either alone proves little: clusters can share a CA, and
// a reinstalled cluster keeps its names. If both list nodes, the server must be a node, because all local proxies have the same URL.
func (c *cluster) checkSuccessor(next *cluster) error {
	const remedy = ", so it may be for another cluster; restart the program to use the new kubeconfig"
	if a, b := c.servers[0].cas, next.servers[0].cas; len(a)+len(b) > 0 && !intersect(a, b) {
		return errors.New("the new kubeconfig trusts none of the previous CAs" + remedy)
	}
	if next.servers[0].anonymous() && !c.servers[0].anonymous() { // /readyz would accept it
		return errors.New("the new kubeconfig has no credentials")
	}
	nodesOnly := len(c.urls(true)) > 0 && len(next.urls(true)) > 0
	if !intersect(c.urls(nodesOnly), next.urls(nodesOnly)) {
		return errors.New("the new kubeconfig lists none of the previous nodes" + remedy)
	}
	return nil
}

func (c *cluster) urls(nodesOnly bool) (urls []string) {
	for _, s := range c.servers {
		if s.node || !nodesOnly {
			urls = append(urls, s.url.String())
		}
	}
	return urls
}

func isNode(context string) bool { return strings.HasPrefix(context, "node-") }

func intersect(a, b []string) bool { return sets.NewString(a...).HasAny(b...) }
