package kubeconfig

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"strconv"
	"strings"

	"k8s.io/client-go/tools/clientcmd/api"
)

// nodePrefix begins the name of each context that reaches one node past the balancer.
const nodePrefix = "node-"

// Nodes returns the contexts named node-*, in the order of their numbers, or the current context if there are none.
//
// All nodes come from one file: that of the current context, or else the first that has any. Two clusters whose files are merged
// both have a node-1, and if one has more nodes than the other, all names together would be a mixture. If the current context is
// from a generated file, only the nodes that were generated with it count, even if another file hides all of them.
func (c *Config) Nodes() ([]Context, error) {
	names := c.nodeNames()
	if len(names) == 0 {
		names = []string{""}
	}
	nodes := make([]Context, len(names))
	for i, name := range names {
		var err error
		if nodes[i], err = c.Context(name); err != nil {
			return nil, err
		}
	}
	return nodes, nil
}

// SameCluster returns the context of that name, or the current one for "", followed by the other nodes of its cluster.
//
// A file may hold several clusters, and a lock that is taken in two of them is no lock. So a context named node-* counts only if it
// stands in the same file and has the same user, authority and path. One that cannot be read is left out. If another context
// could own the nodes as well, they count only for a context that is named cluster or has a node's URL.
func (c *Config) SameCluster(name string) ([]Context, error) {
	first, err := c.Context(name)
	if err != nil {
		return nil, err
	}
	entry := c.merged.Contexts[first.Name]
	var names []string
	for name, other := range c.merged.Contexts {
		if name != first.Name && other.LocationOfOrigin == entry.LocationOfOrigin && other.AuthInfo == entry.AuthInfo {
			names = append(names, name)
		}
	}
	all := []Context{first}
	if !slices.ContainsFunc(names, IsNode) {
		return all, nil
	}
	slices.SortFunc(names, byNumber)
	owner, rival := first.Name == "cluster" || IsNode(first.Name), false
	for _, name := range names {
		other, err := c.Context(name)
		switch {
		case err != nil, !sameAuthorityAndPath(first, other):
		case !IsNode(name):
			rival = rival || other.URL != first.URL
		case other.URL == first.URL:
			owner = true
		case !slices.ContainsFunc(all, func(known Context) bool { return known.URL == other.URL }):
			all = append(all, other)
		}
	}
	if rival && !owner {
		return all[:1], nil
	}
	return all, nil
}

// sameAuthorityAndPath compares paths because a gateway serves several clusters under one name.
func sameAuthorityAndPath(a, b Context) bool {
	path := func(c Context) []string { return strings.Split(c.URL, "/")[3:] }
	roots := func(c Context) *x509.CertPool { return cmp.Or(c.tls, &tls.Config{}).RootCAs }
	return roots(a).Equal(roots(b)) && slices.Equal(path(a), path(b))
}

func (c *Config) nodeNames() []string {
	if c.conflicts[c.merged.CurrentContext] != nil {
		return nil // reading the current context reports it
	}
	byFile := make(map[string][]string)
	for name, context := range c.merged.Contexts {
		if IsNode(name) && !c.generatedApart(context) {
			byFile[context.LocationOfOrigin] = append(byFile[context.LocationOfOrigin], name)
		}
	}
	files := c.rules.GetLoadingPrecedence()
	if current := c.merged.Contexts[c.merged.CurrentContext]; current != nil {
		files = slices.Insert(files, 0, current.LocationOfOrigin)
	}
	for _, file := range files {
		if names := byFile[file]; len(names) > 0 {
			slices.SortFunc(names, byNumber)
			return names
		}
	}
	return nil
}

// generatedApart reports whether a node and the current context come from different generated files, which may since
// have been merged into one.
func (c *Config) generatedApart(node *api.Context) bool {
	current := c.merged.Contexts[c.merged.CurrentContext]
	if current == nil {
		return false
	}
	base, suffix := splitName(current.Cluster)
	nodeBase, nodeSuffix := splitName(node.Cluster)
	cluster, nodeCluster := c.merged.Clusters[current.Cluster], c.merged.Clusters[node.Cluster]
	if base == "" || nodeBase == "" || cluster == nil || nodeCluster == nil {
		return false
	}
	return suffix != nodeSuffix || cluster.LocationOfOrigin != nodeCluster.LocationOfOrigin
}

// byNumber puts node-10 behind node-2.
func byNumber(a, b string) int {
	m, errA := strconv.Atoi(strings.TrimPrefix(a, nodePrefix))
	n, errB := strconv.Atoi(strings.TrimPrefix(b, nodePrefix))
	if errA == nil && errB == nil {
		return cmp.Compare(m, n)
	}
	return strings.Compare(a, b)
}
