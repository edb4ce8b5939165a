package kubeconfig

import (
	"context"
	"net/http"
	"slices"
	"strings"
)

// IsNode reports whether a context reaches one node past the balancer.
func IsNode(name string) bool { return strings.HasPrefix(name, nodePrefix) }

// NodesOfOneCluster is Nodes without those of further clusters in the same file; see SameCluster. The cluster is that of the current
// context if this has any of the nodes, and else that of the first node.
func (c *Config) NodesOfOneCluster() ([]Context, error) {
	nodes, err := c.Nodes()
	if err != nil || len(nodes) == 1 {
		return nodes, err
	}
	anchors := []string{nodes[0].Name}
	// The current context of another user is not read: it may start a plugin that asks for a password.
	if current := c.merged.Contexts[c.merged.CurrentContext]; current != nil &&
		slices.ContainsFunc(nodes, func(n Context) bool { return c.merged.Contexts[n.Name].AuthInfo == current.AuthInfo }) {
		anchors = slices.Insert(anchors, 0, c.merged.CurrentContext)
	}
	var own []Context
	for _, anchor := range anchors {
		same, _ := c.SameCluster(anchor) // the first node has been read, so it cannot fail
		for _, node := range nodes {
			if slices.ContainsFunc(same, func(s Context) bool { return s.URL == node.URL }) {
				own = append(own, node)
			}
		}
		if len(own) > 0 {
			break
		}
	}
	return own, nil
}

// Serves reports whether the server answers /readyz before ctx ends, and with no error of its own. A refusal counts as an answer.
func (c Context) Serves(ctx context.Context) bool {
	way, err := c.Transport(&http.Transport{DisableKeepAlives: true})
	if err != nil {
		return false
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.URL+"/readyz", nil)
	if err != nil {
		return false
	}
	response, err := way.RoundTrip(request)
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode < http.StatusInternalServerError
}
