package pkidir

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"path/filepath"
	"slices"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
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
	known := Cluster{Nodes: slices.Concat(noted.Nodes, noted.retired)} // all nodes of the file may have been replaced
	ours := len(chosen) > 1 && slices.ContainsFunc(chosen, known.hasNode) || len(chosen) == 1 && noted.serves(chosen[0])
	if i := slices.IndexFunc(chosen, func(s kubeconfig.Server) bool { return s.Name == "cluster" }); i >= 0 && ours && !slices.ContainsFunc(chosen, addedByHand) {
		if noted.hasLost(chosen[i], chosen) {
			return noted.contexts(noted.url()), nil
		}
		return noted.contexts(chosen[i].URL), nil
	}
	return chosen, nil
}

func addedByHand(s kubeconfig.Server) bool { return s.Name != "cluster" && !kubeconfig.IsNode(s.Name) }

// recordedServers returns the contexts for a kubeconfig of which only the record is left. s may be nil.
func (s *Cluster) recordedServers(record ca.Record) []kubeconfig.Server {
	if s != nil && slices.ContainsFunc(s.retired, func(node Node) bool { return node.URL() == record.Server }) {
		return s.contexts(s.url())
	}
	servers := []kubeconfig.Server{{Name: "cluster", URL: record.Server}}
	for _, name := range slices.Sorted(maps.Keys(record.Nodes)) {
		servers = append(servers, kubeconfig.Server{Name: name, URL: record.Nodes[name]})
	}
	servers, _ = ChooseServers(nil, servers, s) // it has a former server
	return servers
}

// FormerClient returns what a new certificate for a user keeps of the file that it replaces: from that file or, if it was moved to its
// client, from its record. Without --force, it keeps only the namespace and the server. A revoked certificate passes on no groups, and
// replacing it is an error unless the user has named the new ones.
func FormerClient(ctx context.Context, place ca.Place, path string, who ca.Person, out io.Writer) (former ca.FormerKubeconfig, err error) {
	d, isPair, keeps := &Dir{Place: place}, filepath.Ext(path) == ".crt", place.Force
	d.cluster, _ = ReadCluster(place.Dir) // a certificate can be issued while these files are invalid
	if former = place.ReplacedKubeconfig(path, who.User); isPair {
		former.Cert = place.Replaced(path, out)
	}
	if fileset.Exists(path) && !place.Force { // writing reports that
		return former, nil
	}
	if former.Cert == nil {
		record, err := d.recordOf(path, who)
		if record == nil {
			return former, err
		}
		own, namespace := record.File == relative(".", path), cmp.Or(record.Namespace, "default")
		former.Cert, keeps = record.Chain[0], keeps && (own || len(who.Groups)+len(who.Locks) == 0)
		switch {
		case isPair:
		case own || place.Force:
			d.note("the previously issued %s had the namespace %q and the server %s; using these as the defaults for --namespace and --server", record.File, namespace, record.Server)
			if former.Namespace = record.Namespace; d.cluster != nil || record.Nodes != nil { // otherwise, v0.6.0 may have omitted further servers
				former.Servers = d.cluster.recordedServers(*record)
			}
		case namespace != "default" && !place.Given("namespace"):
			d.note("warning: this user's other kubeconfig, %s, has the namespace %q; if both kubeconfigs should use the same Leases, rerun with --force and set -n to that namespace", record.File, namespace)
		}
	}
	by, _ := place.Clients() // issuing reports an error
	_, revoked, _ := d.revocations()
	if chain := []*x509.Certificate{former.Cert}; revoked.CheckClient(chain) != nil || d.revokedOnNodes(ctx, by).CheckClient(chain) != nil {
		if place.Force && len(who.Groups)+len(who.Locks) == 0 {
			return former, fmt.Errorf("the certificate of user %q is revoked, so nothing was changed\n"+
				"to give that user access again, specify --group or --lock\nif the user needs no group or lock, delete %s and rerun without --force", who.User, path)
		}
		d.note("warning: the previous certificate of user %q is revoked; the new one gives that user access again", who.User)
		keeps = false
	}
	if d.printNotes(out); !keeps {
		former.Cert = nil
	}
	return former, nil
}

// recordOf returns a user's newest record for a path, or else for another one. It returns nil if there is none.
func (d *Dir) recordOf(path string, who ca.Person) (*ca.Record, error) {
	records, _ := d.recordsWith(nil) // the directory may not exist
	var other *ca.Record
	var ambiguous error
	for _, r := range slices.Backward(records) {
		switch {
		case r.Kind() != revocation.User || r.Name() != who.User || (filepath.Ext(path) == ".crt") != (r.Server == ""):
		case r.File == relative(".", path):
			return &r, nil
		case other == nil:
			other = &r
		case r.File != other.File && (len(who.Groups)+len(who.Locks) == 0 || r.Namespace != other.Namespace && !d.Place.Given("namespace")):
			ambiguous = fmt.Errorf("user %q has certificates in both %q and %q, so nothing was changed; select the file to renew with --out, or omit --force to create a new file", who.User, other.File, r.File)
		}
	}
	if ambiguous != nil && d.Place.Force {
		return nil, ambiguous
	}
	return other, nil
}

func serverContexts(servers []string) ([]kubeconfig.Server, error) {
	if len(servers) == 0 {
		return nil, errors.New("--server is required: no server addresses are known. To use the cluster's saved addresses, run this command where you ran `leasehold init`, or specify the same --dir as you did then")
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
