// Package hostconfig installs a bundle on a node's host, and exports that host's configuration.
//
// It replaces a file that was edited on the host only if the bundle's source has adopted the edit, or if it is forced to, and then keeps a
// copy. It undoes a revocation only if that one is named. It never restarts a service.
package hostconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

const rootUsage = "root directory for the node's files (default /, or the working directory if the cluster was created with --no-package)"

// InstallCommand returns the command config install.
func InstallCommand(checks Checks) *cobra.Command {
	i := installer{checks: checks}
	var dryRun bool
	var format string
	command := &cobra.Command{
		Use:   "install BUNDLE",
		Short: "Install a configuration archive (bundle) on this host",
		Long: `Validate a bundle and install its files on this host, in /etc (or in the working
directory, after "leasehold init --no-package"). "leasehold config deliver" runs
this command on each host. The output says if a service needs a restart.

Without --force, the command changes nothing if:

  - the node or a proxy, running as its service user, would fail to start with
    the new files;
  - a file was edited on this host, and "leasehold config adopt" has not
    imported the edit;
  - the bundle is older than the installed one, or is from an outdated copy of
    the pki directory;
  - the bundle lacks one of the host's certificate revocations;
  - the bundle is for another node or cluster;
  - the bundle changes data-dir to a directory without the node's data;
  - the bundle revokes the certificates of a node that is still a member.

--force does not undo revocations; use --unrevoke for that.`,
		Example: `  # Show what this host's bundle would change
  sudo leasehold config install --dry-run host1.bundle

  # Install it
  sudo leasehold config install host1.bundle`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch i.out = cmd.OutOrStdout(); {
			case i.only != "" && i.only != bundle.OnlyRevocations && i.only != bundle.OnlyCertificates:
				return fmt.Errorf("--only: %q is invalid: must be %s or %s", i.only, bundle.OnlyRevocations, bundle.OnlyCertificates)
			case format != "" && (format != "json" || !dryRun):
				return errors.New("--output is supported only as --dry-run --output json")
			case dryRun:
				return i.dryRun(cmd.Context(), args[0], format == "json")
			}
			return i.run(cmd.Context(), args[0])
		},
	}
	flags := command.Flags()
	flags.BoolVar(&dryRun, "dry-run", false, "only check the bundle and print the changes; exit with 0 if nothing would change, 3 if something would, and 4 if a user would lose a permission")
	flags.StringVarP(&format, "output", "o", "", "output format for --dry-run: \"json\" prints one line of JSON")
	flags.BoolVar(&i.force, "force", false, "install the bundle even if the safety checks fail; locally edited files are backed up")
	flags.StringVar(&i.only, "only", "", `install only one part of the bundle: "revocations" (newly revoked certificates) or "certificates" (the node's renewed certificates). Works even if the host has local edits`)
	flags.StringArrayVar(&i.unrevoke, "unrevoke", nil, "confirm that this user, node ID or certificate fingerprint should no longer be revoked")
	flags.StringVar(&i.removed, "removed", "", "ID of a node that is about to be removed; the safety checks treat it as already removed. Use it with --dry-run or --only")
	flags.StringVar(&i.root, "root", "", rootUsage)
	return command
}

// ExportCommand returns the command config export.
func ExportCommand() *cobra.Command {
	at := place{home: bundle.HomeOf("", true)}
	command := &cobra.Command{
		Use:   "export [DIRECTORY]",
		Short: "Print this host's configuration as JSON",
		Long: `Print the configuration of this host's node as JSON, including its keys and
tokens. "leasehold config adopt" takes this output as its input. For a node that
was set up with --no-package, specify the node's directory, such as
leasehold-n1.`,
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
