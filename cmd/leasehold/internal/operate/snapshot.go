package operate

import (
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/backupfile"
	"github.com/leasehold/leasehold/cmd/internal/kubeflags"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/staticpod"
	"github.com/leasehold/leasehold/fsm"
)

// SnapshotCommand returns the command snapshot, which saves, inspects and restores backups.
func SnapshotCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "snapshot",
		Short: "Back up and restore a cluster",
		Long: `Back up and restore a cluster. "save" writes a backup of a running cluster,
"inspect" verifies a backup, and "restore" creates a new cluster from one. For
scheduled backups, use "leasehold serve --backup-dir".

If only one node has lost its data, no backup is needed: use "leasehold repair".

"from-etcd" and "to-etcd" copy the Leases of a Kubernetes cluster between its
etcd and a backup, for a migration with all kube-apiservers stopped. To migrate
without downtime, use "leasehold move".`,
		Example: `  # Back up the cluster, and verify the backup
  leasehold snapshot save leases.backup --kubeconfig admin.kubeconfig
  leasehold snapshot inspect leases.backup`,
	}
	command.AddCommand(snapshotSaveCommand(), snapshotInspectCommand(), snapshotRestoreCommand())
	return command
}

func snapshotSaveCommand() *cobra.Command {
	var client admin.Client
	var target backupfile.Target
	command := &cobra.Command{
		Use:   "save FILE",
		Short: "Back up a running cluster to a file",
		Long: `Back up all objects of a running cluster to FILE, or to standard output if FILE
is "-". Writes are not blocked. The backup is verified before it replaces an
earlier one. It contains no certificates and no list of members.

The command reads from any ready node, or only from the server that --context
selects. It needs the role leasehold:operator, or the admin.kubeconfig from
"leasehold init".` + staticpod.Help,
		Example: `  # Back up the cluster
  leasehold snapshot save leases.backup --kubeconfig admin.kubeconfig

  # Write a compressed backup
  leasehold snapshot save - --kubeconfig admin.kubeconfig | gzip > leases.gz`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			target.File = args[0]
			if err := target.Check(); err != nil {
				return err
			}
			at, err := client.SnapshotSource(cmd.Context())
			if err != nil {
				return admin.NameSource(err)
			}
			manifest, tell, err := target.Save(cmd, func(w io.Writer) error { return admin.FetchSnapshot(cmd.Context(), at, w) })
			if err != nil {
				return err
			}
			fmt.Fprintf(tell, "saved %s: %d objects at revision %d, from node %s\n", target.Name(), manifest.Objects, manifest.Revision, printable.Line(manifest.Node))
			return nil
		},
	}
	client.Kubeconfig.Add(command)
	command.Flags().Lookup("context").Usage = "kubeconfig context of the server to read the backup from (default any node that is ready)"
	target.Register(command.Flags())
	return command
}

// inventory is what snapshot inspect prints of a backup.
type inventory struct {
	backup.Manifest
	Resources map[string]map[string]int `json:"resources"` // resource, namespace, how many
}

func snapshotInspectCommand() *cobra.Command {
	var output string
	command := &cobra.Command{
		Use:   "inspect FILE [-o json]",
		Short: "Verify a backup and print a summary",
		Long: `Verify the backup in FILE, or on standard input if FILE is "-". Print its
revision, when and where it was saved, and the number of objects in each
namespace. The exit status is 1 if the backup is corrupt or incomplete.`,
		Example: `  # Verify a backup
  leasehold snapshot inspect leases.backup`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := kubeflags.CheckOutput(output); err != nil {
				return err
			}
			manifest, state, err := backupfile.Read(cmd, args[0])
			if err != nil {
				return err
			}
			told := inventory{manifest, counts(state)}
			if output == "json" {
				return printable.WriteJSON(cmd.OutOrStdout(), told)
			}
			return told.print(cmd.OutOrStdout(), state)
		},
	}
	kubeflags.AddOutput(command, &output)
	return command
}

func counts(state *fsm.State) map[string]map[string]int {
	all := make(map[string]map[string]int)
	for object := range state.All() {
		if all[object.Key.Resource] == nil {
			all[object.Key.Resource] = make(map[string]int)
		}
		all[object.Key.Resource][object.Key.Namespace]++
	}
	return all
}

// print writes the manifest and a table of the counts, in the order of the state.
func (i inventory) print(out io.Writer, state *fsm.State) error {
	from := i.Node
	if i.Cluster != "" {
		from += " (backup ID " + i.Cluster + ")"
	}
	fmt.Fprintf(out, "valid: revision %d, %d objects, saved %s from node %s by %s\n", i.Revision, i.Objects, i.Saved.Format("2006-01-02 15:04:05 MST"),
		printable.Line(from), printable.Line(i.Version))
	table := tabwriter.NewWriter(out, 0, 8, 3, ' ', 0)
	fmt.Fprintln(table, "RESOURCE\tNAMESPACE\tOBJECTS")
	resource, namespace := "", ""
	for object := range state.All() {
		if object.Key.Resource != resource || object.Key.Namespace != namespace {
			resource, namespace = object.Key.Resource, object.Key.Namespace
			fmt.Fprintf(table, "%s\t%s\t%d\n", printable.Line(resource), printable.Line(namespace), i.Resources[resource][namespace])
		}
	}
	return table.Flush()
}
