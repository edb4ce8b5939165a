package pki

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/fileset"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/site"
)

func pkiRenewCommand() *cobra.Command {
	i := site.Renewal{Dir: site.Dir{Place: ca.Place{Force: true}, Out: fileset.Set{Force: true}}}
	command := &cobra.Command{
		Use:   "renew",
		Short: "Renew the certificates of all nodes",
		Long: `Renew the certificates of all nodes that "leasehold init" created: server, peer and, for kubeadm, the etcd port. Run this command
where you ran init, and then run the commands that it prints.

It writes HOST-renewed.tar for each host. The certificates have the same names and validity period as before, and the nodes reload them
without a restart.

To renew one node or change its names, use "leasehold pki node --force". To renew a client, use "leasehold kubeconfig --force".`,
		Example: `  # Renew all nodes
  leasehold pki renew

  # Renew all nodes for 90 days
  leasehold pki renew --days 90`,
		Args: cobra.NoArgs,
		RunE: runE(&i.Dir, func(*cobra.Command, []string) error { return i.Run() }),
	}
	registerAuthorities(&i.Place, command.Flags())
	command.Flags().IntVar(&i.Place.Days, "days", ca.CertificateDays, "validity of the new certificates, in days; if not set, the previous validity is kept")
	command.Flags().StringVar(&i.Kubeadm, "kubeadm", "", "kubeadm's certificate directory (default the one that init used)")
	return command
}
