package setup

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/pkidir"
)

// KubeconfigCommand returns the command kubeconfig, which makes a client certificate and writes it into a new kubeconfig.
func KubeconfigCommand() *cobra.Command {
	var k pkidir.Kubeconfig
	k.Place.WithoutPeers = true
	var file string
	command := &cobra.Command{
		Use:   "kubeconfig --user NAME [--lock [NAMESPACE/]LEASE]...",
		Short: "Create or renew the kubeconfig of a client",
		Long: `Write NAME.kubeconfig with a new client certificate. Run this command where you
ran "leasehold init", or specify --dir, and then copy the file to the client. To
get a certificate and key as separate files, use "leasehold pki user" instead.

--lock names a Lease that the client may hold; pass the same name to "leasehold
lock". Use one Lease for each job. The client is denied access to all other
Leases. The permission is stored in the certificate, so the nodes need no
change.

leasehold commands, and Go programs that use leaselock.LoadConfig, fail over
between the nodes by themselves. For any other client, add --local-proxy, and
run the printed command on the client's machine to start the proxy.

The certificate expires after one year by default. To renew it, run the command
with --user and --force. This also updates the file's list of nodes. It keeps
the previous --lock, --group, --namespace and --local-proxy, even if you have
moved the file. If the user was revoked, or no node responds to confirm that it
was not, specify --lock or --group again.

Either flag replaces all previous permissions. If the file loses a permission,
its earlier certificates are revoked: copy the new file to its clients, and then
run "leasehold config deliver". For a second client or another namespace, select
another file with --out.

A running "leasehold lock" reloads the file, so replace it atomically: copy the
new file next to the old one, and then rename it.

The servers are those that init recorded in --dir, unless you specify --server.
The current context, "cluster", points to the load balancer or the first server.
Each node also has its own context, such as node-2 for n2, which leasehold
commands use to fail over.`,
		Example: `  # Create backup.kubeconfig for a job that runs under "leasehold lock backup"
  leasehold kubeconfig --user backup --lock backup

  # Renew its certificate
  leasehold kubeconfig --user backup --force

  # Create a kubeconfig for a client library, and set up its proxy
  leasehold kubeconfig --user app --lock app --local-proxy

  # Create a kubeconfig for another administrator, valid for 90 days
  leasehold kubeconfig --user alice --group system:masters --days 90`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkClientFlags(k.Who, file); err != nil {
				return err
			}
			if cmd.Flags().Changed("lock") && len(k.Locks) == 0 {
				return errors.New("--lock must not be empty")
			}
			if file == "" {
				name, err := k.Who.FileName()
				if err != nil {
					return err
				}
				file = name + ".kubeconfig"
			}
			return writeClient(cmd, &k.Client, func() error { return k.Run(cmd.Context(), file) })
		},
	}
	registerPerson(&k.Who, command.Flags())
	settings.List(command.Flags(), &k.Servers, "server", "https URL of the load balancer or a node; repeat the flag to add more URLs. The current context uses the first URL (default the URLs in the kubeconfig being renewed, otherwise the URLs that \"leasehold init\" recorded)")
	settings.List(command.Flags(), &k.Locks, "lock", "NAME or NAMESPACE/NAME of a Lease that the client may hold (default none). A renewal keeps the Lease permissions, unless you pass --lock or --group")
	command.Flags().StringVarP(&k.Namespace, "namespace", "n", "", "namespace of the kubeconfig's contexts and of the Leases in --lock (default the namespace of the kubeconfig being renewed, or else \"default\")")
	command.Flags().BoolVar(&k.LocalProxy, "local-proxy", false, "connect through a \"leasehold proxy\" on the client's machine; if the cluster uses the .deb or .rpm package, also write the proxy's configuration to NAME-proxy.tar")
	command.Flags().StringVar(&file, "out", "", "file to write (default NAME.kubeconfig)")
	registerPlace(&k.Place, command.Flags(), ca.CertificateDays)
	return command
}
