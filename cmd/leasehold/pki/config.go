package pki

import (
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/fileset"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/site"
)

const dirUsage = "directory that leasehold init created"

// ConfigCommand returns the command config, with the subcommands that run where init ran. check validates a configuration file of serve.
func ConfigCommand(check func(settingsFile string, warnings io.Writer) error) *cobra.Command {
	command := &cobra.Command{
		Use:   "config",
		Short: "Change the settings and permissions of all nodes",
		Long: `The directory that "leasehold init" created has the settings of the whole cluster:

  pki/config/serve.yaml            settings of all nodes
  pki/config/rights/               RBAC manifests
  pki/config/tokens.csv            static tokens
  pki/config/authentication.yaml   OIDC issuers
  pki/config/proxy.env             further flags of the hosts' proxies
  pki/config/ID/                   the same files for only one node

To change them, edit the files, and run "leasehold config deliver". For hosts without ssh, see "leasehold config bundle --help".`,
		Example: `  # Deliver a change to all hosts
  leasehold config deliver`,
		Args: cobra.NoArgs,
	}
	command.AddCommand(configBundleCommand(check), configDeliverCommand(check), configAdoptCommand(check))
	return command
}

func configBundleCommand(check bundle.Checker) *cobra.Command {
	i := site.Dir{Check: check}
	command := &cobra.Command{
		Use:   "bundle [BUNDLE]...",
		Short: "Create the bundles that update all hosts",
		Long: `Validate the settings in --dir, and write HOST.bundle for each host with its current settings, permissions and certificates. The
command does not contact the hosts. Use it for hosts without ssh: copy each bundle to its host, and run "leasehold config install" there.

It also saves deliver.sh in --dir, which runs "leasehold config deliver" with its own arguments, and then "leasehold status". With the names
of bundles, it only writes those again.`,
		Example: `  # Write the bundles of all hosts
  leasehold config bundle`,
		RunE: runE(&i, func(_ *cobra.Command, files []string) error { return site.Bundle(&i, files) }),
	}
	command.Flags().StringVar(&i.Place.Dir, "dir", "pki", dirUsage)
	return command
}

func configDeliverCommand(check bundle.Checker) *cobra.Command {
	d := site.Delivery{Validate: check}
	command := &cobra.Command{
		Use:   "deliver [BUNDLE]...",
		Short: "Check a change on all hosts, and then install it",
		Long: `Bring all hosts up to date with --dir, over scp and ssh. The command checks the change on every host, prints it, and then installs it
on one host at a time. A host counts as updated only once it has confirmed its files.

It also finishes what other commands have prepared: it starts a new cluster or node and removes a retired one after "leasehold init", and
adopts the hosts' edits after "leasehold config adopt". With BUNDLE, such as host1.tar, it only installs that host's files.

If a host rejects the change, the hosts get only the new revocations. If a host cannot be reached, the others get the whole change. The
command fails in both cases, and you can repeat it. On a terminal, it asks before anyone loses a permission.`,
		Example: `  # Show what a delivery would change, and deliver it
  leasehold config deliver --dry-run
  leasehold config deliver

  # Undo the revocation of alice, after deleting its lines in pki/revoked.txt
  leasehold config deliver --unrevoke alice`,
		RunE: func(cmd *cobra.Command, files []string) error {
			return d.Run(cmd.Context(), files, cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	flags := command.Flags()
	flags.StringVar(&d.Place.Dir, "dir", "pki", dirUsage)
	flags.BoolVar(&d.DryRun, "dry-run", false, "change no host; exit with 0 if nothing would change, 3 if something would, and 4 if anyone would lose a permission")
	flags.BoolVar(&d.Yes, "yes", false, "do not ask before anyone loses a permission")
	flags.StringArrayVar(&d.Unrevoke, "unrevoke", nil, "user, node ID or fingerprint whose revocation the bundles may undo")
	flags.DurationVar(&d.Timeout, "timeout", 10*time.Second, "time to connect to a host; it has 3 times as long for the check, and 12 times for the installation")
	flags.StringVar(&d.Only, "only", "", `"certificates" installs only the nodes' certificates, on each host that accepts them`)
	flags.StringVar(&d.Remove, "remove", "", "ID of a retired node to remove from the cluster after the check; set by leasehold init")
	flags.StringArrayVar(&d.Add, "add", nil, "ID of a new node to install last, and to start; set by leasehold init")
	return command
}

func configAdoptCommand(check bundle.Checker) *cobra.Command {
	i := site.Adoption{Dir: site.Dir{Check: check}}
	command := &cobra.Command{
		Use:   "adopt [EXPORT]...",
		Short: "Copy the edits that were made on the hosts",
		Long: `Copy the settings, RBAC files, tokens and OIDC configuration that were edited on the hosts to --dir. Do this once for a cluster that
v0.4.0 or earlier created, and after any later edit on a host.

Without arguments, the command only saves its steps as deliver.sh in --dir. The next "leasehold config deliver" then exports the files of
each host, passes them to this command, and delivers the result. To cancel that, delete deliver.sh.

A setting that most hosts share applies to all nodes, and the other hosts keep their own value. If the hosts disagree about permissions or
credentials, or an edit conflicts with a change in --dir, the command changes nothing unless you specify --prefer.`,
		Example: `  # Adopt the edits of all hosts
  leasehold config adopt
  leasehold config deliver`,
		RunE: runE(&i.Dir, func(_ *cobra.Command, exports []string) error { return i.Run(exports) }),
	}
	command.Flags().StringVar(&i.Place.Dir, "dir", "pki", dirUsage)
	command.Flags().StringVar(&i.Prefer, "prefer", "", `ID of the node whose version wins a conflict, or "config" for the version in --dir`)
	return command
}

func pkiBundleCommand() *cobra.Command {
	i := site.Dir{Out: fileset.Set{Remedy: "use that bundle, or delete it first"}}
	var join bool
	command := &cobra.Command{
		Use:   "bundle ID",
		Short: "Re-create the lost bundle of a node",
		Long: `Re-create the bundle (HOST.tar) of a node that "leasehold init" created, with its current certificates and settings from --dir, and print
the commands that install it and start the node. The IDs of the nodes are in cluster.yaml in --dir.

Use this command for a node that has never started, or that has lost its configuration but still has its data. If the data is lost, for
example because the host was reinstalled, use "leasehold init --join HOST --replace ID". To update running nodes, use "leasehold config deliver".`,
		Example: `  # Re-create the bundle of n2
  leasehold pki bundle n2`,
		Args: cobra.ExactArgs(1),
		RunE: runE(&i, func(cmd *cobra.Command, args []string) error { return site.Rebundle(cmd.Context(), &i, args[0], join) }),
	}
	command.Flags().StringVar(&i.Place.Dir, "dir", "pki", dirUsage)
	command.Flags().BoolVar(&join, "join", false, "configure the node to join the running cluster instead of bootstrapping it; the default for a node from init --join")
	return command
}
