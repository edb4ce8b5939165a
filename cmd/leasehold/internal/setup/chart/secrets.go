package chart

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/leasehold/leasehold/cmd/internal/leasename"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// secretsFlags holds the flags of the command pki secrets.
type secretsFlags struct {
	kubeconfig, context, namespace, prefix string
	ids, names, users                      []string
	revocationSecret, service              string
	days                                   int
}

// SecretsCommand returns the command pki secrets.
func SecretsCommand() *cobra.Command {
	var f secretsFlags
	command := &cobra.Command{
		Use:   "secrets -n NAMESPACE --id ID... --name HOST...",
		Short: "Create and renew certificates in Kubernetes Secrets",
		Long: `Create and renew all certificates of a cluster in Kubernetes Secrets. The Helm
chart runs this command in a Job.

The Secrets are PREFIX-ca and PREFIX-peer-ca (the CAs), PREFIX-server, ID-peer
and PREFIX-user-USER, each with the keys tls.crt, tls.key and ca.crt. A
certificate is renewed in the last third of its validity period, or if its
names, groups or CA have changed. CAs are never replaced, and nothing is
deleted. If the command fails, it is safe to run it again.

Outside a Pod, --kubeconfig is required. KUBECONFIG and ~/.kube/config are not
used.`,
		Example: `  # Create or renew the Secrets of three nodes and an administrator
  leasehold pki secrets --kubeconfig ~/.kube/config -n locks --id n1,n2,n3 \
    --name leasehold.locks.svc --user admin=system:masters`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			clients, peers, err := f.families()
			if err != nil {
				return err
			}
			store, err := openSecrets(f.kubeconfig, f.context, f.namespace)
			if err != nil {
				return err
			}
			plan := secretPlan{store: store, days: f.days, now: time.Now()}
			if err := plan.readRevoked(cmd.Context(), f.revocationSecret, clients, cmd.ErrOrStderr()); err != nil {
				return fmt.Errorf("--revocation-secret: %w", err)
			}
			if plan.service, err = store.clusterIP(cmd.Context(), f.service); err != nil {
				return fmt.Errorf("--service: %w", err)
			}
			if err := plan.prepare(cmd.Context(), clients, peers, cmd.ErrOrStderr()); err != nil {
				return fmt.Errorf("nothing was changed: %w", err)
			}
			return plan.write(cmd.Context(), cmd.OutOrStdout())
		},
	}
	flags := command.Flags()
	flags.StringVar(&f.kubeconfig, "kubeconfig", "", "kubeconfig of the Kubernetes cluster (default the Pod's service account)")
	flags.StringVar(&f.context, "context", "", "name of the kubeconfig context to use (default the current context)")
	flags.StringVarP(&f.namespace, "namespace", "n", "", "existing namespace for the Secrets")
	flags.StringVar(&f.prefix, "prefix", "leasehold", "prefix of the Secret names")
	settings.List(flags, &f.ids, "id", `ID of each node, as in "leasehold serve --id"`)
	settings.List(flags, &f.names, "name", "DNS name or IP address that clients use to reach the nodes; localhost is added if the CA permits it")
	flags.StringVar(&f.service, "service", "", "Service whose ClusterIP is added to the serving certificate, if the CA's name constraints permit it")
	flags.StringArrayVar(&f.users, "user", nil, "user to create a client certificate for, as USER or USER=GROUP,GROUP")
	flags.IntVar(&f.days, "days", ca.CertificateDays, "validity of new certificates, in days; a certificate expires no later than its CA")
	flags.StringVar(&f.revocationSecret, "revocation-secret", "", "Secret that holds a revocation list under the key revoked.txt; this command replaces any certificate that the list revokes")
	return command
}

// families checks the flags, and returns the Secrets that they ask for.
func (f *secretsFlags) families() (clients, peers family, err error) {
	if err := leasename.CheckNamespace(f.namespace); err != nil {
		return clients, peers, fmt.Errorf("--namespace: %w", err)
	}
	switch {
	case f.namespace == "":
		return clients, peers, errors.New("--namespace is required")
	case f.context != "" && f.kubeconfig == "":
		return clients, peers, errors.New("--context requires --kubeconfig")
	case len(validation.IsDNS1123Label(f.prefix)) > 0:
		return clients, peers, fmt.Errorf("--prefix: %q is invalid: must be at most 63 lowercase letters, digits and '-'", f.prefix)
	case len(f.ids) == 0:
		return clients, peers, errors.New("--id is required")
	case f.days < 1 || f.days > ca.MaxDays:
		return clients, peers, fmt.Errorf("--days: %d is out of range: must be between 1 and %d", f.days, ca.MaxDays)
	}
	server, _, err := ca.NodeTemplates(f.prefix, f.names, nil)
	if err != nil {
		return clients, peers, err
	}
	clients = family{authority: f.prefix + "-ca", leaves: []leaf{{f.prefix + "-server", server, true}}, names: f.names}
	for _, text := range f.users {
		user, groups, _ := strings.Cut(text, "=")
		who := ca.Person{User: user, Groups: strings.FieldsFunc(groups, func(r rune) bool { return r == ',' })}
		if err := clients.add(leaf{f.prefix + "-user-" + user, who.Template(), false}); err != nil {
			return clients, peers, fmt.Errorf("--user: %q: %w", text, err)
		}
	}
	peers = family{authority: f.prefix + "-peer-ca"}
	for _, id := range f.ids {
		if err := peers.add(leaf{id + "-peer", ca.PeerTemplate(id), true}); err != nil {
			return clients, peers, fmt.Errorf("--id: %q: %w", id, err)
		}
	}
	return clients, peers, nil
}

// family names the Secret of an authority, and those of the certificates that it signs.
type family struct {
	authority string
	leaves    []leaf
	names     []string // of the server, as the user gave them
}

type leaf struct {
	secret   string
	template x509.Certificate
	ofNode   bool // its ca.crt says whom a node admits; a user's only verifies servers
}

func (f *family) add(one leaf) error {
	switch {
	case len(validation.IsDNS1123Subdomain(one.secret)) > 0:
		return fmt.Errorf("invalid Secret name %q: must contain only lowercase letters, digits, '-' and '.'", one.secret)
	case slices.ContainsFunc(f.leaves, func(other leaf) bool { return other.secret == one.secret }):
		return errors.New("specified more than once")
	}
	f.leaves = append(f.leaves, one)
	return nil
}
