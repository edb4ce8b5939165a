package pkidir

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// adminConfig returns an administrator's credentials. With a CA they are new, because a backup of the directory has no valid ones.
func (d *Dir) adminConfig(by *ca.Authority) (*kubeconfig.Config, error) {
	if by != nil {
		cert, key, err := by.Issue(ca.AdminTemplate(), 1, time.Now())
		return kubeconfig.New(api.Config{
			CurrentContext: "admin",
			Contexts:       map[string]*api.Context{"admin": {Cluster: "cluster", AuthInfo: "admin"}},
			Clusters:       map[string]*api.Cluster{"cluster": {Server: d.cluster.url(), CertificateAuthorityData: by.PEM}},
			AuthInfos:      map[string]*api.AuthInfo{"admin": {ClientCertificateData: cert, ClientKeyData: key}},
		}, ""), err
	}
	if fileset.Exists(adminFile) {
		return kubeconfig.Load(adminFile)
	}
	return kubeconfig.Load("")
}

// askUsers passes the response of each node to use. by is for adminConfig. It only warns if there is no kubeconfig.
func askUsers(ctx context.Context, d *Dir, by *ca.Authority, issuer string, use func(admin.UserList)) error {
	config, err := d.adminConfig(by)
	if errors.Is(err, kubeconfig.ErrNone) {
		d.note("warning: could not ask the nodes for their users and revoked certificates, because there is no %s and no default kubeconfig", adminFile)
		return nil
	} else if err != nil {
		return err
	}
	at, err := config.Context("")
	if err != nil {
		return err
	}
	for _, node := range d.cluster.Nodes {
		at.Name, at.URL = node.ID, node.URL()
		list, failed := admin.AskUsers(ctx, at, issuer)
		if err = errors.Join(err, failed); list.Incomplete {
			d.note("warning: node %s has too many users to list, so this check may miss users who still have a certificate from the old CA", node.ID)
		}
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
