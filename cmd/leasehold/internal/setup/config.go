package setup

import (
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/pkidir"
)

const dirUsage = "directory that \"leasehold init\" created"

// ConfigCommand returns the command config, with the subcommands that run where init ran. check validates a configuration file of serve.
func ConfigCommand(check func(settingsFile string, warnings io.Writer) error) *cobra.Command {
	command := &cobra.Command{
		Use:   "config",
		Short: "Change the settings and permissions of all nodes",
		Long: `The directory that "leasehold init" created contains the settings of the whole
cluster:

  pki/config/serve.yaml            settings of all nodes
  pki/config/rights/               RBAC manifests
  pki/config/tokens.csv            static tokens
  pki/config/authentication.yaml   OIDC issuers
  pki/config/proxy.env             extra flags for the proxy on each host
  pki/config/ID/                   the same files, as overrides for one node

To change them, edit the files, and run "leasehold config deliver". For hosts
without ssh, see "leasehold config bundle --help".`,
		Example: `  # Install a change on all hosts
  leasehold config deliver`,
		Args: cobra.NoArgs,
	}
	command.AddCommand(configBundleCommand(check), configDeliverCommand(check), configAdoptCommand(check))
	return command
}

func configBundleCommand(check bundle.Checker) *cobra.Command {
	i := pkidir.Dir{Check: check}
	command := &cobra.Command{
		Use:   "bundle [BUNDLE]...",
		Short: "Write a configuration archive (bundle) for each host",
		Long: `Validate the settings in --dir, and write HOST.bundle for each host with its
current settings, permissions and certificates. The command does not contact the
hosts. Use it for hosts without ssh: copy each bundle to its host, and run
"leasehold config install" there.

To rewrite only some bundles, name them as arguments.`,
		Example: `  # Write the bundles of all hosts
  leasehold config bundle`,
		RunE: runE(&i, func(_ *cobra.Command, files []string) error { return pkidir.Bundle(&i, files) }),
	}
	command.Flags().StringVar(&i.Place.Dir, "dir", "pki", dirUsage)
	return command
}

func configDeliverCommand(check bundle.Checker) *cobra.Command {
	d := pkidir.Delivery{Validate: check}
	command := &cobra.Command{
		Use:   "deliver [BUNDLE]...",
		Short: "Install the hosts' configuration, and add or remove members",
		Long: `Compare --dir with the hosts and the members of its cluster, and do what is
missing. The command checks the change on every host, over scp and ssh, prints
it, and then installs it on one host at a time. It starts the nodes that
"leasehold init" has added, and removes those that it has retired. After
"leasehold config adopt", it first imports the edits made on the hosts.

It exits with 0 only if every host has confirmed its files, the members are the
nodes in --dir, and the cluster serves. To check that, it needs the CA's key, or
else admin.kubeconfig or an administrator's kubeconfig in KUBECONFIG. It always
takes the servers and the CA from --dir.

If you pass a BUNDLE, such as host1.tar, the command only updates that host. It
then starts no node, and changes no member.

If any host rejects the change, no host gets it, except for new certificate
revocations. If a host is unreachable, the others still get the whole change. In
both cases the command fails, and is safe to rerun.

On a terminal, the command asks for confirmation if the change removes a
permission.`,
		Example: `  # Preview a change, and then install it
  leasehold config deliver --dry-run
  leasehold config deliver

  # Undo the revocation of alice, after deleting its lines in pki/revoked.txt
  leasehold config deliver --unrevoke alice`,
		RunE: func(cmd *cobra.Command, files []string) error {
			d.In, d.Stdout, d.Stderr = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
			return d.Run(cmd.Context(), files)
		},
	}
	flags := command.Flags()
	flags.StringVar(&d.Place.Dir, "dir", "pki", dirUsage)
	flags.BoolVar(&d.DryRun, "dry-run", false, "only check what would change on the hosts; exit with 0 if nothing would change, 3 if something would, and 4 if anyone would lose a permission")
	flags.BoolVar(&d.Yes, "yes", false, "do not ask for confirmation if the change removes a permission")
	flags.StringArrayVar(&d.Unrevoke, "unrevoke", nil, "confirm that this user, node ID or certificate fingerprint should no longer be revoked")
	flags.DurationVar(&d.Timeout, "timeout", 10*time.Second, "timeout for connecting to a host. Later steps get multiples of it: 3x to check files, 6x to start nodes, 12x to install files")
	flags.StringVar(&d.Only, "only", "", `set to "certificates" to install only the nodes' renewed certificates; if one host rejects its certificates, the others still get theirs`)
	flags.BoolVar(&d.ClientsUpdated, "clients-updated", false, "confirm that all clients have their updated files; required to remove the last node that an old kubeconfig lists")
	return command
}

func configAdoptCommand(check bundle.Checker) *cobra.Command {
	i := pkidir.Adoption{Dir: pkidir.Dir{Check: check}}
	command := &cobra.Command{
		Use:   "adopt [EXPORT]...",
		Short: "Import edits made on the hosts into the pki directory",
		Long: `Update --dir with the settings, RBAC files, tokens and OIDC configuration that
were edited on the hosts. Run it after any edit on a host. If v0.4.0 or earlier
created the cluster, also run it once after upgrading.

Without arguments, the command only requests the import. The next "leasehold
config deliver" then fetches each host's files, imports them, and delivers the
result. To cancel the import, delete pending/adoption in --dir.

If a majority of the hosts have the same value for a setting, it becomes the
shared value. Other values become per-node overrides. Nothing is imported if
permissions or credentials differ between hosts, or if an edit conflicts with a
change in --dir. In that case, choose a version with --prefer.`,
		Example: `  # Import the edits from all hosts
  leasehold config adopt
  leasehold config deliver`,
		RunE: runE(&i.Dir, func(_ *cobra.Command, exports []string) error { return i.Run(exports) }),
	}
	command.Flags().StringVar(&i.Place.Dir, "dir", "pki", dirUsage)
	command.Flags().StringVar(&i.Prefer, "prefer", "", `which version of a conflicting file or setting to keep: a node ID for that node's version, or "config" for the version in --dir`)
	return command
}

func pkiBundleCommand() *cobra.Command {
	i := pkidir.Dir{Out: fileset.Set{Remedy: "use the existing file, or delete it first"}}
	var join bool
	command := &cobra.Command{
		Use:   "bundle ID",
		Short: "Re-create a node's installation archive (HOST.tar)",
		Long: `Re-create a node's bundle (HOST.tar) from the current certificates and settings
in --dir, and print the commands that install it and start the node. The node
must have been created by "leasehold init". The IDs of the nodes are in
cluster.yaml in --dir.

Use this command for a node that has never started, or that has lost its
configuration but still has its data. If the data is lost, for example because
the host was reinstalled, use "leasehold init --join HOST --replace ID". To
update running nodes, use "leasehold config deliver".`,
		Example: `  # Re-create the bundle of n2
  leasehold pki bundle n2`,
		Args: cobra.ExactArgs(1),
		RunE: runE(&i, func(cmd *cobra.Command, args []string) error {
			return pkidir.Rebundle(cmd.Context(), &i, args[0], join)
		}),
	}
	command.Flags().StringVar(&i.Place.Dir, "dir", "pki", dirUsage)
	command.Flags().BoolVar(&join, "join", false, "configure the node to join the running cluster instead of bootstrapping it; implied if \"leasehold init --join\" added the node")
	return command
}
