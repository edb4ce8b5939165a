// Package ignored explains why failover does not use contexts of a kubeconfig that probably belong to its cluster. It reads only CA files,
// and runs no credential plugin. The module leaselock has a copy of these rules, and test/e2e/contexts keeps both equal.
package ignored

import (
	"crypto/x509"
	"fmt"
	"maps"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/cert"

	"github.com/leasehold/leasehold/cmd/internal/smallfile"
)

// Source is embedded in kubeconfig.Config, which thereby gives Warning its content without exporting it.
type Source struct{ file *api.Config }

// SourceOf returns the Source of merged kubeconfig files.
func SourceOf(file *api.Config) Source { return Source{file} }

func (s Source) content() *api.Config { return s.file }

// The causes, each with its remedy.
const (
	otherName   = "the context name does not start with node-; rename the context"
	otherUser   = "the user differs from the current context's; give all contexts the same user"
	otherFile   = "the context is in another kubeconfig file; put all contexts in one file"
	otherCAs    = "the CAs differ from the current context's; give all contexts the same CAs"
	otherURL    = "the scheme or path in the server URL differs from the current context's; correct the URL"
	unreadable  = "the context is invalid; correct its cluster entry"
	rivalFormat = "context %q has the same user and CAs, so it is unclear which cluster the nodes belong to; select a node-* context, or rename the current context to \"cluster\" to mark it as the nodes' load balancer"
)

// Warning returns the text of a warning, or "". used names the contexts in use, of which the first is the selected one.
func Warning(config interface{ content() *api.Config }, used []string) string {
	file := config.content()
	first, known := read(file, used[0]), map[string]bool{}
	for _, name := range used {
		c := read(file, name)
		known[c.url.String()] = true
	}
	hasNodes, rival := len(used) > 1 || first.node, ""
	var others []context
	for _, name := range slices.Sorted(maps.Keys(file.Contexts)) {
		other := read(file, name)
		others = append(others, other)
		switch {
		case hasNodes && !other.broken && strings.HasSuffix(name, "cluster"): // the load balancer of those nodes
			known[other.url.String()] = true
		case !hasNodes && used[0] != "cluster" && !other.node && other.url.Host != first.url.Host && first.difference(other) == "":
			rival = name
		}
	}
	byCause := map[string][]string{}
	for _, other := range others {
		if known[other.url.String()] || !first.resembles(other) {
			continue
		}
		cause := first.difference(other)
		switch {
		case !other.node:
			cause = otherName
		case cause == "" && rival != "":
			cause = fmt.Sprintf(rivalFormat, rival)
		case cause == "":
			cause = unreadable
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
	slices.Sort(parts)
	return fmt.Sprintf("context %q will not fail over to %s. If those contexts belong to other clusters, use a kubeconfig without them", used[0], strings.Join(parts, " or "))
}

// context is what can be read of a context without its credentials.
type context struct {
	name, user, file string
	node, broken     bool
	url              url.URL
	cas              []*x509.Certificate
}

func read(file *api.Config, name string) context {
	entry := file.Contexts[name]
	c := context{name: name, user: entry.AuthInfo, file: entry.LocationOfOrigin, node: strings.HasPrefix(name, "node-"), broken: true}
	cluster := file.Clusters[entry.Cluster]
	if cluster == nil {
		return c
	}
	data := cluster.CertificateAuthorityData
	if info, err := os.Stat(cluster.CertificateAuthority); err == nil && info.Mode().IsRegular() { // a pipe would block
		data, _ = smallfile.ReadUpTo(cluster.CertificateAuthority, smallfile.BundleLimit)
	}
	c.cas, _ = cert.ParseCertsPEM(data)
	if u, err := url.Parse(strings.TrimRight(cluster.Server, "/")); err == nil {
		c.url, c.broken = *u, len(c.cas) == 0 && len(data)+len(cluster.CertificateAuthority) > 0
	}
	return c
}

// resembles reports whether other probably belongs to c's cluster. A CA alone proves little: an organization or a gateway has one for all
// its clusters.
func (c context) resembles(other context) bool {
	sharesCA := slices.ContainsFunc(c.cas, func(a *x509.Certificate) bool {
		return slices.ContainsFunc(other.cas, func(b *x509.Certificate) bool {
			return slices.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
		})
	})
	if other.node && other.user == c.user && other.file == c.file {
		return true
	}
	return sharesCA && other.url.Path == c.url.Path && (other.user == c.user || strings.Contains(other.name, "node-"))
}

// difference returns the cause that keeps a node out of c's cluster, or "".
func (c context) difference(other context) string {
	within := func(a, b []*x509.Certificate) bool {
		return !slices.ContainsFunc(a, func(ca *x509.Certificate) bool { return !slices.ContainsFunc(b, ca.Equal) })
	}
	switch {
	case other.file != c.file:
		return otherFile
	case other.user != c.user:
		return otherUser
	case other.broken:
		return unreadable
	case !within(c.cas, other.cas) || !within(other.cas, c.cas):
		return otherCAs
	case other.url.Scheme != c.url.Scheme || other.url.Path != c.url.Path:
		return otherURL
	}
	return ""
}
