package pkidir

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// Every request to the running cluster takes its servers and its CAs from the directory. A kubeconfig supplies only credentials, so that
// the working directory and the environment cannot select another cluster.

var errNoCredentials = errors.New("no administrator's credentials for this cluster")

// contextsAt returns an administrator's context for each node. With a CA, the certificate is new, because a backup of the directory has no
// valid one.
func (d *Dir) contextsAt(nodes []Node, by *ca.Authority) (contexts []kubeconfig.Context, err error) {
	config, err := d.adminConfig(by)
	if err != nil {
		return nil, err
	}
	var cas []byte
	for _, path := range d.serverCAFiles() {
		data, _ := d.Out.Read(path) // only some exist
		cas = ca.WithCAs(cas, data)
	}
	if len(cas) == 0 { // the system's CAs would apply
		return nil, fmt.Errorf("%s has no CA certificate", d.Place.Dir)
	}
	for _, node := range nodes {
		at, err := config.CredentialsAt(kubeconfig.Server{Name: node.ID, URL: node.URL()}, cas)
		if err != nil {
			return nil, err
		}
		contexts = append(contexts, at)
	}
	return contexts, nil
}

// serverCAFiles returns the files that may have a CA of the nodes' serving certificates.
func (d *Dir) serverCAFiles() []string {
	paths := []string{filepath.Join(d.Place.Dir, "ca.crt"), d.source("ca.crt")}
	for _, node := range d.cluster.Nodes {
		paths = append(paths, d.kept(node, "ca.crt"), d.kept(node, "server-ca.crt"))
	}
	return paths
}

// adminConfig returns a kubeconfig with new credentials or, if by is nil, one that trusts a CA of this cluster.
func (d *Dir) adminConfig(by *ca.Authority) (*kubeconfig.Config, error) {
	if by != nil {
		template := ca.AdminTemplate()
		days := min(ca.CertificateDays, int(time.Until(by.Cert.NotAfter)/ca.Day)) // the nodes would report a short one as expiring
		cert, key, err := by.Issue(template, max(1, days), time.Now())
		return kubeconfig.New(api.Config{
			CurrentContext: "admin",
			Contexts:       map[string]*api.Context{"admin": {Cluster: "cluster", AuthInfo: "admin"}},
			Clusters:       map[string]*api.Cluster{"cluster": {}},
			AuthInfos:      map[string]*api.AuthInfo{"admin": {ClientCertificateData: cert, ClientKeyData: key}},
		}, ""), err
	}
	for _, path := range []string{adminFile, ""} {
		if path != "" && !fileset.Exists(path) {
			continue
		}
		config, err := kubeconfig.Load(path)
		if err != nil && !errors.Is(err, kubeconfig.ErrNone) {
			return nil, err
		}
		if err == nil && slices.ContainsFunc(d.serverCAFiles(), config.Trusts) {
			return config, nil
		}
	}
	return nil, fmt.Errorf("%w: put its %s in the working directory, or name it in KUBECONFIG", errNoCredentials, adminFile)
}

// clientCA returns the CA of the clients, nil if its key is not here.
func (d *Dir) clientCA() *ca.Authority {
	by, _ := d.Place.Clients() // without it, there may be a kubeconfig
	return by
}

// currentCA is clientCA, except that it prefers the CA in the directory: in a rotation, the flags name the next one.
func (d *Dir) currentCA() *ca.Authority {
	if by, err := (&ca.Place{Dir: d.Place.Dir}).Clients(); err == nil {
		return by
	}
	return d.clientCA()
}

// members is the leader's list. It is nil if the cluster could not be asked.
type members []cluster.MemberStatus

// find returns nil for a node that is neither a member nor announced as one.
func (m members) find(id string) *cluster.MemberStatus {
	if k := slices.IndexFunc(m, func(member cluster.MemberStatus) bool { return member.ID == id }); k >= 0 {
		return &m[k]
	}
	return nil
}

func (m members) has(id string) bool { return m.find(id) != nil && m.find(id).Role != "awaited" }

func (m members) votes(id string) bool { return m.has(id) && m.find(id).Promotion == "" }

func (m members) responds(id string) bool { return m.has(id) && m.find(id).Responding }

// settled reports whether a node has finished joining.
func (m members) settled(id string) bool { return m.has(id) && m.find(id).Promotion != "automatic" }

// askMembers returns the members, which proves that the cluster has a quorum. It asks retired nodes only if no other can tell, because
// they may all be waiting for their removal.
func (d *Dir) askMembers(ctx context.Context) (members, error) {
	list, err := d.requestMembers(ctx, d.cluster.Nodes, http.MethodGet, admin.MembersPath)
	if err == nil || len(d.cluster.retired) == 0 {
		return list, err
	}
	list, _ = d.requestMembers(ctx, d.cluster.retired, http.MethodGet, admin.MembersPath) // the first error says more
	// Another cluster with the same CA may use a retired node's address by now.
	isListed := func(node Node) bool { return list.has(node.ID) && list.find(node.ID).Address == node.peer().String() }
	isForeign := func(member cluster.MemberStatus) bool {
		k := slices.Index(idsOf(d.cluster.retired), member.ID)
		return !d.cluster.knows(member.ID) || k >= 0 && !isListed(d.cluster.retired[k])
	}
	if !slices.ContainsFunc(d.cluster.retired, isListed) || slices.ContainsFunc(list, isForeign) {
		return nil, err
	}
	return list, nil
}

// observeMembers calls Cluster.observe, unless that was done, or the nodes have never changed.
func (d *Dir) observeMembers(ctx context.Context) {
	s := d.cluster
	if s == nil || s.observed || len(s.retired) == 0 && !slices.ContainsFunc(s.Nodes, func(node Node) bool { return node.Joined }) {
		return
	}
	list, _ := d.askMembers(ctx) // observe handles that
	s.observe(list)
}

// removeMember succeeds if the node is not a member afterwards.
func (d *Dir) removeMember(ctx context.Context, id string, through []Node) error {
	_, err := d.requestMembers(ctx, through, http.MethodDelete, admin.MembersPath+"/"+url.PathEscape(id))
	if response, ok := errors.AsType[*admin.AnswerError](err); ok && response.Code == http.StatusNotFound {
		return nil
	}
	return err
}

func (d *Dir) requestMembers(ctx context.Context, nodes []Node, method, path string) (members, error) {
	contexts, err := d.contextsAt(nodes, d.currentCA())
	if err != nil {
		return nil, err
	}
	var list admin.MemberList
	if err := admin.ClientOf(contexts).Request(ctx, method, path, nil, &list); err != nil {
		return nil, err
	}
	return list.Members, nil
}

// askStatus returns the status of each node, in order.
func (d *Dir) askStatus(ctx context.Context, nodes []Node) ([]admin.Node, error) {
	contexts, err := d.contextsAt(nodes, d.currentCA())
	if err != nil {
		return nil, err
	}
	return admin.AskNodes(ctx, contexts), nil
}

// askUsers passes the response of each node to use, including the retired ones that are still members. by is for contextsAt.
func askUsers(ctx context.Context, d *Dir, by *ca.Authority, issuer string, use func(admin.UserList)) error {
	d.observeMembers(ctx)
	contexts, err := d.contextsAt(slices.Concat(d.cluster.Nodes, d.cluster.leaving), by)
	if err != nil {
		return err
	}
	for _, at := range contexts {
		list, failed := admin.AskUsers(ctx, at, issuer)
		err = errors.Join(err, failed)
		use(list)
	}
	return err
}

// askRevocations returns those of all nodes that respond, nil if they have none. It returns an error only if no node does.
func askRevocations(ctx context.Context, d *Dir, by *ca.Authority) (*revocation.List, error) {
	var lines []string
	responded := false
	err := askUsers(ctx, d, by, "none", func(list admin.UserList) {
		lines, responded = append(lines, list.Revoked...), responded || !list.Time.IsZero()
	})
	if err != nil && !responded {
		return nil, fmt.Errorf("no node could confirm that %s is up to date: %w", d.revokedPath(), err)
	}
	revoked, _ := revocation.Parse([]byte(strings.Join(lines, "\n")))
	return revoked, nil
}
