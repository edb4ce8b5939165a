package pki

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/bundle"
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

To change them, edit the files, run "leasehold config bundle", and run the steps that it prints.`,
		Example: `  # Deliver a change to all hosts
  leasehold config bundle
  sh pki/deliver.sh`,
		Args: cobra.NoArgs,
	}
	command.AddCommand(configBundleCommand(check), configAdoptCommand(check))
	return command
}

func configBundleCommand(check bundle.Checker) *cobra.Command {
	i := installation{check: check}
	command := &cobra.Command{
		Use:   "bundle [BUNDLE]...",
		Short: "Create the bundles that update all hosts",
		Long: `Validate the settings in --dir, and write HOST.bundle for each host with its current settings, permissions and certificates. The
command does not contact the hosts. It prints the steps that install the bundles, and saves them as deliver.sh in --dir.

With the names of bundles, it only writes those again. deliver.sh starts with that, so it delivers the current settings.`,
		Example: `  # Grant the permissions in team.yaml
  cp team.yaml pki/config/rights/
  leasehold config bundle
  sh pki/deliver.sh`,
		RunE: i.runE(func(_ *cobra.Command, files []string) error {
			if err := i.requireSource(); err != nil {
				return err
			}
			if len(files) > 0 {
				return i.refresh(files)
			}
			return i.deliver(updateBundle)
		}),
	}
	command.Flags().StringVar(&i.place.dir, "dir", "pki", dirUsage)
	return command
}

func (i *installation) refresh(files []string) error {
	add := map[string]func() error{}
	for _, node := range i.site.Nodes {
		for _, kind := range []string{firstBundle, renewedBundle, updateBundle} {
			add[node.fileName(kind)] = func() error { return i.addBundles(kind, node) }
		}
	}
	i.out.force = true
	for _, file := range files {
		if add[file] == nil {
			return fmt.Errorf("%q is not the bundle of a node in %s, such as %s", file, siteFile, i.site.Nodes[0].fileName(updateBundle))
		}
		if err := add[file](); err != nil {
			return err
		}
	}
	return nil
}

func configAdoptCommand(check bundle.Checker) *cobra.Command {
	i := installation{check: check}
	command := &cobra.Command{
		Use:   "adopt [EXPORT]...",
		Short: "Copy the edits that were made on the hosts",
		Long: `Copy the settings, RBAC files, tokens and OIDC configuration that were edited on the hosts to --dir. Do this once for a cluster that
v0.4.0 or earlier created, and after any later edit on a host.

Without arguments, the command prints the steps and saves them as deliver.sh in --dir. They run "leasehold config export" on each host, pass
the results to this command, and install the bundles that it writes.

A setting that most hosts share applies to all nodes, and the other hosts keep their own value. If the hosts disagree about permissions or
credentials, or an edit conflicts with a change in --dir, the command changes nothing unless you specify --prefer.`,
		Example: `  # Adopt the edits of all hosts
  leasehold config adopt
  sh pki/deliver.sh`,
		RunE: i.runE(func(_ *cobra.Command, exports []string) error {
			if i.site == nil {
				return errNoSite(i.place.dir)
			}
			if _, _, err := i.site.split(i.prefer, i.place.dir); err != nil && i.prefer != "" && i.prefer != configDir {
				return fmt.Errorf("--prefer: %w", err)
			}
			if len(exports) > 0 {
				return i.adopt(exports)
			}
			i.addAdoptionSteps(i.site.Nodes)
			i.addDeliverySteps(updateBundle)
			return nil
		}),
	}
	command.Flags().StringVar(&i.place.dir, "dir", "pki", dirUsage)
	command.Flags().StringVar(&i.prefer, "prefer", "", `ID of the node whose version wins a conflict, or "config" for the version in --dir`)
	return command
}

func pkiBundleCommand() *cobra.Command {
	i := installation{out: output{remedy: "use that bundle, or delete it first"}}
	command := &cobra.Command{
		Use:   "bundle ID",
		Short: "Re-create the lost bundle of a node",
		Long: `Re-create the bundle (HOST.tar) of a node that "leasehold init" created, with its current certificates and settings from --dir, and print
the commands that install it and start the node. The IDs of the nodes are in cluster.yaml in --dir.

Use this command for a node that has never started, or that has lost its configuration but still has its data. If the data is lost, for
example because the host was reinstalled, use "leasehold init --join HOST --replace ID". To update running nodes, use "leasehold config bundle".`,
		Example: `  # Re-create the bundle of n2
  leasehold pki bundle n2`,
		Args: cobra.ExactArgs(1),
		RunE: i.runE(func(_ *cobra.Command, args []string) error { return i.rebundle(args[0]) }),
	}
	command.Flags().StringVar(&i.place.dir, "dir", "pki", dirUsage)
	command.Flags().BoolVar(&i.join, "join", false, "configure the node to join the running cluster instead of bootstrapping it; the default for a node from init --join")
	return command
}

func (i *installation) rebundle(id string) error {
	if i.site == nil {
		return errNoSite(i.place.dir)
	}
	node, others, err := i.site.split(id, i.place.dir)
	if err != nil {
		return err
	}
	if i.join && len(others) == 0 {
		return fmt.Errorf("--join: %s is the only node, so there is no cluster to join; omit --join", id)
	}
	i.join = i.join || node.Joined
	node.Joined = i.join
	i.recallKubeadm()
	i.note("wrote %s, with the keys of node %s", node.fileName(firstBundle), id)
	if !i.adopted() {
		i.note("warning: it has only the default settings and permissions; to get those of the other hosts, run leasehold config adopt instead")
	}
	i.addStartSteps(firstBundle, []siteNode{node})
	i.spent = nil
	return i.addBundles(firstBundle, node)
}
