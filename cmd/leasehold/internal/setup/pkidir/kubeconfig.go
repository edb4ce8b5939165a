package pkidir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/leasename"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
)

// Kubeconfig is one run of kubeconfig.
type Kubeconfig struct {
	Client
	Servers, Locks []string
	Namespace      string
	LocalProxy     bool
}

// Run adds the kubeconfig at path.
func (k *Kubeconfig) Run(ctx context.Context, path string) error {
	k.explicit = len(k.Who.Groups)+len(k.Locks) > 0
	if err := k.open(path); err != nil {
		return err
	}
	if err := k.findFormer(); err != nil {
		return err
	}
	k.observeMembers(ctx)
	proxy := LocalProxy{Cluster: k.cluster, Kubeconfig: path}
	contexts, err := k.chooseContexts(proxy)
	if err != nil {
		return err
	}
	namespace, err := k.chooseNamespace()
	if err != nil {
		return err
	}
	cert, key, by, err := k.issue(ctx)
	if err != nil {
		return err
	}
	if err := k.checkNamespaceStays(cmp.Or(namespace, "default")); err != nil {
		return err
	}
	if k.LocalProxy && by.TryName("127.0.0.1", time.Now()) != nil {
		return fmt.Errorf("--local-proxy: the CA %s is not permitted to sign certificates for 127.0.0.1, so clients could not verify the nodes at that address", by.Files.Cert)
	}
	data, err := kubeconfig.EncodeCertificateIn(namespace, contexts, by.PEM, k.Who.User, cert, key)
	if err != nil {
		return err
	}
	k.Out.Add(path, data, 0o600)
	k.Written = []string{path}
	if k.cluster.NeedsProxyBundle(contexts[0].URL) && (k.LocalProxy || len(k.Servers) == 0) {
		if err := proxy.AddBundle(&k.Out, by.PEM); err != nil {
			return err
		}
		k.Written = append(k.Written, proxy.bundlePath())
	}
	if err := k.finish(data); err != nil {
		return err
	}
	k.tell(proxy, contexts[0])
	return nil
}

func (k *Kubeconfig) chooseContexts(proxy LocalProxy) (contexts []kubeconfig.Server, err error) {
	given := k.Servers
	if k.LocalProxy {
		if given, err = proxy.Servers(given); err != nil {
			return nil, fmt.Errorf("--local-proxy: %w", err)
		}
	}
	return ChooseServers(given, k.formerServers(), k.cluster)
}

// model returns the certificate whose server and namespace are the defaults, or nil.
func (k *Kubeconfig) model() *ca.Record {
	if own := k.own(); k.former == nil && k.Place.Force && len(own) > 0 {
		return &own[0]
	}
	return k.former
}

func (k *Kubeconfig) formerServers() []kubeconfig.Server {
	model := k.model()
	if model == nil {
		return nil
	}
	if file, err := kubeconfig.ReadFile(k.path); err == nil && !k.moved {
		for name, user := range file.AuthInfos {
			if chain := ca.CertificatesIn(user.ClientCertificateData); len(chain) > 0 && chain[0].Equal(model.Chain[0]) {
				return ca.ServersIn(file, name)
			}
		}
	}
	if model.Server == "" || k.cluster == nil && model.Nodes == nil { // v0.6.0 may have omitted further servers
		return nil
	}
	k.note("the previously issued %s had the namespace %q and the server %s; using these as the defaults for --namespace and --server",
		model.File, namespaceOf(*model), model.Server)
	return k.cluster.recordedServers(*model)
}

// chooseNamespace returns the namespace of the contexts, and sets the user's locks. It never guesses, because clients
// in different namespaces do not compete for the same Lease.
func (k *Kubeconfig) chooseNamespace() (namespace string, err error) {
	if model := k.model(); model != nil {
		namespace = model.Namespace
	}
	if k.Who.Locks, namespace, err = lockGroups(k.Locks, k.Namespace, namespace); err != nil {
		return "", err
	}
	isBare := func(lock string) bool { return !strings.Contains(lock, "/") }
	named := k.Namespace != "" || len(k.Locks) > 0 && !slices.ContainsFunc(k.Locks, isBare)
	if named || k.former != nil {
		return namespace, nil
	}
	const remedy = "specify the namespace with -n; clients in different namespaces do not compete for the same Lease"
	own := k.own()
	if len(own) == 0 && k.Place.Force {
		return "", fmt.Errorf("found no previous kubeconfig of user %q to take the namespace from, so nothing was changed\n%s", k.Who.User, remedy)
	}
	for _, r := range own {
		if namespaceOf(r) != cmp.Or(namespace, "default") {
			return "", fmt.Errorf("the kubeconfig %q of user %q has the namespace %q, so nothing was changed\n%s", r.File, k.Who.User, namespaceOf(r), remedy)
		}
	}
	return namespace, nil
}

// checkNamespaceStays returns an error if a client of the file would move to another namespace with its next copy.
func (k *Kubeconfig) checkNamespaceStays(namespace string) error {
	if k.former == nil {
		return nil
	}
	copies := []ca.Record{*k.former}
	if k.moved { // v0.7.0 accepted one path for clients in several namespaces
		copies = append(copies, slices.DeleteFunc(k.own(), func(r ca.Record) bool { return r.File != k.former.File || !k.isValid(r) })...)
	}
	for _, r := range copies {
		narrowed := k.narrowed && r.Namespace == "" && k.grantsMore(r) // it had no locks, and is revoked now
		if namespaceOf(r) == namespace || r.Revoked(k.revoked) || narrowed {
			continue
		}
		fingerprints := r.Fingerprint()
		for _, other := range historyOf(r, k.users)[1:] {
			if k.isValid(other) && namespaceOf(other) != namespace {
				fingerprints += " " + other.Fingerprint()
			}
		}
		return fmt.Errorf("%q was issued for the namespace %q, and its clients must not get a file for %q, so nothing was changed\n"+
			"  - for another client, select another file with --out, and omit --force\n"+
			"  - to change the namespace, stop those clients, run `leasehold pki revoke%s %s`, and repeat this command with --lock or --group",
			r.File, namespaceOf(r), namespace, k.dirFlag(), fingerprints)
	}
	return nil
}

func (k *Kubeconfig) tell(proxy LocalProxy, current kubeconfig.Server) {
	if len(k.Who.Groups)+len(k.Who.Locks) == 0 {
		k.note("note: this user gets 403 Forbidden unless an RBAC binding grants it permissions; " +
			"to let it hold a Lease, run this command again with --lock LEASE --force")
	}
	switch {
	case k.LocalProxy:
		k.note("%s", proxy.instructions())
	case k.cluster != nil && len(k.cluster.Nodes) > 1 && current.URL == k.cluster.Nodes[0].URL():
		k.note("%s", k.cluster.WithoutBalancer())
	}
}

// lockGroups returns the groups that may hold these Leases, and the namespace of the contexts: that of the flag or the former file, unless
// no Lease is in it.
func lockGroups(locks []string, flag, former string) (groups []string, namespace string, err error) {
	namespace = cmp.Or(flag, former)
	if err := leasename.CheckNamespace(namespace); err != nil {
		return nil, "", fmt.Errorf("--namespace: %w", err)
	}
	if len(locks) == 0 {
		return nil, namespace, nil
	}
	namespace = cmp.Or(namespace, "default")
	var homes []string
	for _, lock := range locks {
		home, name, err := leasename.Parse(lock, flag)
		if err != nil {
			return nil, "", fmt.Errorf("--lock: %w", err)
		}
		home = cmp.Or(home, namespace)
		homes, groups = append(homes, home), append(groups, rbac.LockGroup(home, name))
	}
	if !slices.Contains(homes, namespace) {
		namespace = homes[0]
	}
	slices.Sort(groups)
	return slices.Compact(groups), namespace, nil
}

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
	servers, _ := ChooseServers(nil, contextsIn(record), s) // it has a former server
	return servers
}

func contextsIn(record ca.Record) []kubeconfig.Server {
	servers := []kubeconfig.Server{{Name: "cluster", URL: record.Server}}
	for _, name := range slices.Sorted(maps.Keys(record.Nodes)) {
		servers = append(servers, kubeconfig.Server{Name: name, URL: record.Nodes[name]})
	}
	return servers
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
