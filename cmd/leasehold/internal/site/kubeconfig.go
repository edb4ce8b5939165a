package site

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
)

// ChooseServers returns the contexts for the URLs of --server, or else those of the former file, or else those of the site, which may
// be nil. The site's nodes are added only to servers of that site: a client that failed over to another cluster would find its lock free.
func ChooseServers(given []string, former []kubeconfig.Server, noted *Cluster) (chosen []kubeconfig.Server, err error) {
	switch {
	case len(given) == 0 && len(former) > 0:
		chosen = former
	case len(given) == 0 && noted != nil:
		return noted.contexts(noted.url()), nil
	default:
		if chosen, err = serverContexts(given); err != nil {
			return nil, err
		}
	}
	if noted == nil || len(given) > 1 {
		return chosen, nil
	}
	// A former file may list a node that was removed since. Contexts of other names were added by hand, and stay.
	byHand := func(s kubeconfig.Server) bool { return s.Name != "cluster" && !strings.HasPrefix(s.Name, "node-") }
	known := Cluster{Nodes: slices.Concat(noted.Nodes, noted.retired)} // all nodes of the file may have been replaced
	ours := len(chosen) > 1 && slices.ContainsFunc(chosen, known.hasNode) || len(chosen) == 1 && noted.serves(chosen[0])
	if i := slices.IndexFunc(chosen, func(s kubeconfig.Server) bool { return s.Name == "cluster" }); i >= 0 && ours && !slices.ContainsFunc(chosen, byHand) {
		if noted.hasLost(chosen[i], chosen) {
			return noted.contexts(noted.url()), nil
		}
		return noted.contexts(chosen[i].URL), nil
	}
	return chosen, nil
}

func serverContexts(servers []string) ([]kubeconfig.Server, error) {
	if len(servers) == 0 {
		return nil, errors.New("--server is required, unless you run this command where you ran leasehold init or specify its --dir")
	}
	contexts := []kubeconfig.Server{{Name: "cluster", URL: servers[0]}}
	for i, server := range servers {
		if u, err := url.Parse(server); err != nil || u.Scheme != "https" || u.Host == "" {
			return nil, fmt.Errorf("--server: %q is not an https URL", server)
		}
		if len(servers) > 1 {
			contexts = append(contexts, kubeconfig.Server{Name: fmt.Sprintf("node-%d", i+1), URL: server})
		}
	}
	return contexts, nil
}
