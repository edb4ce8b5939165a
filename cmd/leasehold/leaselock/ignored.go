package leaselock

import (
	"fmt"
	"net/url"
	"os"
	"sort"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/klog/v2"
)

// The causes for which a context is ignored, each with its remedy.
const (
	otherName   = "the context name does not start with node-; rename the context"
	otherUser   = "the user differs from the current context's; give all contexts the same user"
	otherCAs    = "the CAs differ from the current context's; give all contexts the same CAs"
	otherURL    = "the scheme or path in the server URL differs from the current context's; correct the URL"
	rivalFormat = "context %q has the same user and CAs, so it is unclear which cluster the nodes belong to; select a node-* context, or rename the current context to \"cluster\" to mark it as the nodes' load balancer"
)

// log reports the servers in use, and warns about those that are probably missing.
func (c *cluster) log(message, path string) {
	var hosts []string
	for _, s := range c.order(nil) {
		hosts = append(hosts, s.url.Host)
	}
	sort.Strings(hosts)
	klog.InfoS(message, "path", path, "servers", hosts)
	if warning := c.ignored(); warning != "" {
		klog.Warningf("Kubeconfig %q: %s", path, warning)
	}
}

// ignored explains why contexts that probably belong to c are not used, or returns "". The package internal/ignored of the main module has
// the same rules, and test/e2e/contexts keeps both equal.
func (c *cluster) ignored() string {
	first, known := readOutline(c.file, c.servers[0].context), map[string]bool{}
	for _, s := range c.servers {
		known[readOutline(c.file, s.context).url.String()] = true
	}
	hasNodes, rival := len(c.servers) > 1 || isNode(first.name), ""
	var others []*outline
	for _, name := range sets.StringKeySet(c.file.Contexts).List() {
		other := readOutline(c.file, name)
		others = append(others, other)
		switch {
		case hasNodes && strings.HasSuffix(name, "cluster"): // the load balancer of those nodes
			known[other.url.String()] = true
		case !hasNodes && !isNode(name) && other.url.Host != first.url.Host && first.difference(other) == "":
			rival = name
		}
	}
	byCause := map[string][]string{}
	for _, other := range others {
		if known[other.url.String()] || !first.resembles(other) {
			continue
		}
		cause := first.difference(other)
		if !isNode(other.name) {
			cause = otherName
		} else if cause == "" {
			cause = fmt.Sprintf(rivalFormat, rival)
		}
		byCause[cause] = append(byCause[cause], strconv.Quote(other.name))
	}
	if byCause[fmt.Sprintf(rivalFormat, rival)] != nil { // to rename the rival could join two clusters
		delete(byCause, otherName)
	}
	var parts []string
	for cause, names := range byCause {
		parts = append(parts, fmt.Sprintf("%s (%s)", strings.Join(names, ", "), cause))
	}
	if parts == nil {
		return ""
	}
	sort.Strings(parts)
	return fmt.Sprintf("context %q will not fail over to %s. If those contexts belong to other clusters, use a kubeconfig without them", first.name, strings.Join(parts, " or "))
}

// outline is what can be read of a context without its credentials.
type outline struct {
	name, user string
	url        url.URL
	cas        []string // as in server
}

func readOutline(file *api.Config, name string) *outline {
	o := &outline{name: name, user: file.Contexts[name].AuthInfo}
	entry := file.Clusters[file.Contexts[name].Cluster]
	if entry == nil {
		return o
	}
	data := entry.CertificateAuthorityData
	if info, err := os.Stat(entry.CertificateAuthority); err == nil && info.Mode().IsRegular() { // a pipe would block
		data, _ = os.ReadFile(entry.CertificateAuthority)
	}
	o.cas, _ = publicKeys(data) // a file that cannot be read has no CA
	if u, err := url.Parse(strings.TrimRight(entry.Server, "/")); err == nil {
		o.url = *u
	}
	return o
}

// resembles reports whether other probably belongs to o's cluster. A CA alone proves little: an organization or a gateway has one for all
// its clusters.
func (o *outline) resembles(other *outline) bool {
	if isNode(other.name) && other.user == o.user {
		return true
	}
	return intersect(o.cas, other.cas) && other.url.Path == o.url.Path && (other.user == o.user || strings.Contains(other.name, "node-"))
}

// difference returns the cause that keeps a node out of o's cluster, or "".
func (o *outline) difference(other *outline) string {
	switch {
	case other.user != o.user:
		return otherUser
	case strings.Join(other.cas, "") != strings.Join(o.cas, ""):
		return otherCAs
	case other.url.Scheme != o.url.Scheme || other.url.Path != o.url.Path:
		return otherURL
	}
	return ""
}
