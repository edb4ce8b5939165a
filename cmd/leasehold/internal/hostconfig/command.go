// Package hostconfig installs a bundle on a node's host, and exports that host's configuration.
//
// It replaces a file that was edited on the host only if the bundle's source has adopted the edit, or if it is forced to, and then keeps a
// copy. It never restarts a service.
package hostconfig

import (
	"encoding/json"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/smallfile"
)

const rootUsage = "directory to use in place of / or, without the package, of the working directory"

// InstallCommand returns the command config install.
func InstallCommand(check bundle.Checker) *cobra.Command {
	var i installer
	command := &cobra.Command{
		Use:   "install BUNDLE",
		Short: "Install a bundle on its host",
		Long: `Validate a bundle and install its files on this host, in /etc or, without the package, in the working directory. The commands that
create bundles print this step for each host. The output says if a service needs a restart.

Without --force, the command changes nothing if:

  - a file was edited on this host, and "leasehold config adopt" has not adopted the edit;
  - the bundle is older than the installed one, is from an outdated copy of the directory, or lacks a revocation;
  - the bundle is for another node or cluster;
  - the bundle changes data-dir to a directory without the data;
  - the bundle revokes a node that is still a member.`,
		Example: `  # Install the bundle of this host
  sudo leasehold config install host1.bundle`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			data, err := smallfile.ReadUpTo(args[0], bundle.Limit)
			if err != nil {
				return err
			}
			if i.next, err = bundle.Decode(data); err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			if _, err := i.next.Check(check); err != nil {
				return err
			}
			i.home, i.out = i.next.Home, cmd.OutOrStdout()
			return i.run(cmd.Context())
		},
	}
	command.Flags().BoolVar(&i.force, "force", false, "install the bundle despite those checks, and keep copies of the edited files")
	command.Flags().StringVar(&i.root, "root", "", rootUsage)
	return command
}

// ExportCommand returns the command config export.
func ExportCommand() *cobra.Command {
	at := place{home: bundle.HomeOf("", true)}
	command := &cobra.Command{
		Use:   "export [DIRECTORY]",
		Short: "Print the configuration of this host, for config adopt",
		Long: `Print the configuration of this host's node as JSON, including its keys and tokens. "leasehold config adopt" prints this step for each
host. Without the package, specify the node's directory, such as leasehold-n1.`,
		Example: `  # Export the files in /etc/leasehold and /etc/leasehold-proxy
  sudo leasehold config export >host1.leasehold-export`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && filepath.Clean(args[0]) != at.home.Resolve(".") {
				at.root, at.home = filepath.Join(at.root, args[0], ".."), bundle.Home(filepath.Base(args[0]))
			}
			host, err := at.read()
			if err != nil {
				return err
			}
			if host.Node == "" {
				return fmt.Errorf("%s has no configured node", at.path(string(at.home)))
			}
			host.DropIns = at.dropIns()
			return json.NewEncoder(cmd.OutOrStdout()).Encode(host)
		},
	}
	command.Flags().StringVar(&at.root, "root", "", rootUsage)
	return command
}
