package setup

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/pkidir"
)

func pkiRenewCommand() *cobra.Command {
	i := pkidir.Renewal{Dir: pkidir.Dir{Place: ca.Place{Force: true}, Out: fileset.Set{Force: true}}}
	var clients, dryRun, ifDue bool
	command := &cobra.Command{
		Use:   "renew",
		Short: "Renew the certificates of all nodes, or of clients",
		Long: `Renew admin.kubeconfig and the certificates of all nodes that "leasehold init"
created. Each node has a server certificate, a peer certificate and, with
kubeadm, a certificate for its etcd port.

Run this command in the directory where you ran init, and then run "leasehold
config deliver".

The certificates have the same names and validity period as before, and the
nodes reload them without a restart. For hosts without ssh, the new files are in
HOST-renewed.tar.

A certificate is due for renewal in the last third of its validity period.

--clients renews the client certificates that are due or expired: kubeconfigs
and the files of "leasehold pki user". It skips revoked and replaced
certificates. It also re-creates missing files, updates the node list in all
kubeconfigs, and prints which files to copy to the clients.

--if-due renews only when a node or admin certificate is due. If it renews node
certificates, it writes the script renew.sh. Run that instead of "leasehold
config deliver": it installs the certificates on the hosts, changes no settings,
and deletes itself on success.

To renew one node or change its names, use "leasehold pki node --force". To
renew one client, use "leasehold kubeconfig --force".`,
		Example: `  # Renew all nodes
  leasehold pki renew
  leasehold config deliver

  # Renew all nodes for 90 days
  leasehold pki renew --days 90

  # Run this every day
  leasehold pki renew --if-due
  test ! -e pki/renew.sh || sh pki/renew.sh

  # List the client certificates that are due, and renew them
  leasehold pki renew --clients --dry-run
  leasehold pki renew --clients`,
		Args: cobra.NoArgs,
		RunE: runE(&i.Dir, func(cmd *cobra.Command, _ []string) error {
			switch {
			case clients:
				return i.RunClients(cmd.Context(), cmd.OutOrStdout(), dryRun)
			case dryRun:
				return errors.New("--dry-run requires --clients")
			case ifDue:
				return i.RunIfDue(cmd.Context(), cmd.OutOrStdout())
			}
			return i.Run(cmd.Context())
		}),
	}
	registerAuthorities(&i.Place, command.Flags())
	command.Flags().IntVar(&i.Place.Days, "days", ca.CertificateDays, "validity of the new certificates, in days; if not set, the previous validity is kept")
	command.Flags().StringVar(&i.Kubeadm, "kubeadm", "", "kubeadm's certificate directory (default the directory that \"leasehold init\" used)")
	command.Flags().BoolVar(&clients, "clients", false, "renew the client certificates that are due, instead of node certificates")
	command.Flags().BoolVar(&dryRun, "dry-run", false, "list the certificates that are due for renewal, without renewing them; requires --clients")
	command.Flags().BoolVar(&ifDue, "if-due", false, "renew the node and admin certificates only if they are due, and write the install script renew.sh to --dir")
	command.MarkFlagsMutuallyExclusive("clients", "if-due")
	return command
}
