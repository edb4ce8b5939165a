package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/leasehold/leasehold/cmd/leasehold/setting"
)

// secretsFlags holds the flags of the command pki secrets.
type secretsFlags struct {
	kubeconfig, namespace, prefix string
	ids, names, users             []string
	days                          int
}

func pkiSecretsCommand() *cobra.Command {
	var f secretsFlags
	command := &cobra.Command{
		Use:   "secrets --namespace NAMESPACE --id ID... --name HOST...",
		Short: "Make and renew all certificates in the Secrets of a Kubernetes cluster",
		Long: `Make and renew all certificates in the Secrets of a Kubernetes cluster. The Helm chart's job runs this command.

The Secrets are PREFIX-ca and PREFIX-peer-ca (the authorities), PREFIX-server, ID-peer and PREFIX-user-USER, with the keys tls.crt,
tls.key and ca.crt. A certificate is replaced in the last third of its validity, or if its names, groups or authority have changed.
An authority is never replaced, and nothing is deleted. If the command fails, run it again.`,
		Example: `  leasehold pki secrets --namespace locks --id n1,n2,n3 --name leasehold.locks.svc --user admin=system:masters`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			clients, peers, err := f.families()
			if err != nil {
				return err
			}
			store, err := openSecrets(f.kubeconfig, f.namespace)
			if err != nil {
				return err
			}
			plan := secretPlan{store: store, days: f.days, now: time.Now()}
			if err := plan.prepare(cmd.Context(), clients, peers, cmd.ErrOrStderr()); err != nil {
				return fmt.Errorf("nothing was changed: %w", err)
			}
			return plan.write(cmd.Context(), cmd.OutOrStdout())
		},
	}
	flags := command.Flags()
	flags.StringVar(&f.kubeconfig, "kubeconfig", "", "kubeconfig of the Kubernetes cluster (default the pod's service account)")
	flags.StringVar(&f.namespace, "namespace", "", "namespace of the Secrets, which must exist")
	flags.StringVar(&f.prefix, "prefix", "leasehold", "beginning of the Secrets' names")
	setting.List(flags, &f.ids, "id", "the --id of each node")
	setting.List(flags, &f.names, "name", "name or address at which clients reach the nodes; localhost is always among them")
	flags.StringArrayVar(&f.users, "user", nil, "user who gets a client certificate: USER or USER=GROUP,GROUP")
	flags.IntVar(&f.days, "days", certificateDays, "validity of new certificates in days, as far as their authority is valid")
	return command
}

// families checks the flags, and returns the Secrets that they ask for.
func (f *secretsFlags) families() (clients, peers family, err error) {
	switch {
	case f.namespace == "":
		return clients, peers, errors.New("--namespace: is required")
	case len(validation.IsDNS1123Label(f.namespace)) > 0:
		return clients, peers, fmt.Errorf("--namespace: %q is not valid: use up to 63 lower-case letters, digits and dashes", f.namespace)
	case len(validation.IsDNS1123Label(f.prefix)) > 0:
		return clients, peers, fmt.Errorf("--prefix: %q is not valid: use up to 63 lower-case letters, digits and dashes", f.prefix)
	case len(f.ids) == 0:
		return clients, peers, errors.New("--id: is required")
	case f.days < 1 || f.days > maxDays:
		return clients, peers, fmt.Errorf("--days: %d is not between 1 and %d", f.days, maxDays)
	}
	server, _, err := nodeTemplates(f.prefix, f.names, nil)
	if err != nil {
		return clients, peers, err
	}
	clients = family{authority: f.prefix + "-ca", leaves: []leaf{{f.prefix + "-server", server, true}}, names: f.names}
	for _, text := range f.users {
		user, groups, _ := strings.Cut(text, "=")
		who := person{user: user, groups: strings.FieldsFunc(groups, func(r rune) bool { return r == ',' })}
		if err := clients.add(leaf{f.prefix + "-user-" + user, who.template(), false}); err != nil {
			return clients, peers, fmt.Errorf("--user: %q: %w", text, err)
		}
	}
	peers = family{authority: f.prefix + "-peer-ca"}
	for _, id := range f.ids {
		if err := peers.add(leaf{id + "-peer", peerTemplate(id), true}); err != nil {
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
		return fmt.Errorf("%q is no name for a Secret: use lower-case letters, digits, dashes and dots", one.secret)
	case slices.ContainsFunc(f.leaves, func(other leaf) bool { return other.secret == one.secret }):
		return errors.New("is given twice")
	}
	f.leaves = append(f.leaves, one)
	return nil
}
