package operate

import (
	"cmp"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
	"github.com/leasehold/leasehold/cmd/leasehold/setting"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/backup"
)

// SnapshotCommand returns the command snapshot, which saves, inspects and restores backups.
func SnapshotCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "snapshot",
		Short: "Save, inspect and restore backups, and move Leases from and to an etcd",
	}
	command.AddCommand(snapshotSaveCommand(), snapshotInspectCommand(), snapshotRestoreCommand(), snapshotFromEtcdCommand(), snapshotToEtcdCommand())
	return command
}

func snapshotSaveCommand() *cobra.Command {
	var file, context string
	var target backupTarget
	command := &cobra.Command{
		Use:   "save FILE --kubeconfig FILE",
		Short: "Save a backup of a running cluster to a file (- for standard output)",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			target.file = args[0]
			if err := target.check(); err != nil {
				return err
			}
			at, err := admin.SnapshotSource(cmd.Context(), file, context)
			if err != nil {
				return fmt.Errorf("--kubeconfig: %w", err)
			}
			manifest, tell, err := target.save(cmd, func(w io.Writer) error { return admin.FetchSnapshot(cmd.Context(), at, w) })
			if err != nil {
				return err
			}
			fmt.Fprintf(tell, "saved %s: %d objects at revision %d, from node %s\n", target.name(), manifest.Objects, manifest.Revision, printable.Line(manifest.Node))
			return nil
		},
	}
	command.Flags().StringVar(&file, "kubeconfig", "", "how to reach the cluster "+kubeconfig.DefaultHelp)
	command.Flags().StringVar(&context, "context", "", "the context to use (default that of a node that is ready, or the current one where none is named node-*)")
	target.register(command.Flags())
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
		Short: "Verify a backup (- for standard input) and print a summary",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if output != "table" && output != "json" {
				return fmt.Errorf("--output: %q is neither table nor json", output)
			}
			manifest, state, err := readBackup(cmd, args[0])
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
	command.Flags().StringVarP(&output, "output", "o", "table", "table or json")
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
		from += " of cluster " + i.Cluster
	}
	fmt.Fprintf(out, "whole: revision %d, %d objects, saved %s from node %s by %s\n", i.Revision, i.Objects, i.Saved.Format("2006-01-02 15:04:05 MST"),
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

// restoreFlags describe a new cluster and the data directory of its first node.
type restoreFlags struct {
	dir, id string
	initial map[string]string
	bump    uint64
}

func (f *restoreFlags) add(command *cobra.Command, dir string) {
	flags := command.Flags()
	flags.StringVar(&f.dir, dir, "", "data directory to prepare, which must be new or empty")
	flags.StringVar(&f.id, "id", "", "the node's ID, the lowest of --initial-cluster")
	setting.Pairs(flags, &f.initial, "initial-cluster", "all members of the new cluster, as for serve: id=host:port of the peer port, ...")
	flags.Uint64Var(&f.bump, "revision-bump", admin.RevisionBump, "amount added to the revision, so that the new cluster reuses no revision that a client has seen")
	for _, name := range []string{dir, "id", "initial-cluster"} {
		_ = command.MarkFlagRequired(name) // fails for a flag that is not there
	}
}

// giveBack only warns, because the command's work is done: root in a container may lack the right to give files away.
func giveBack(borrowed *process.Borrowed, cmd *cobra.Command) {
	if err := borrowed.GiveBack(); err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s\n", printable.Lines(err.Error()))
	}
}

// restore prepares the directory and prints the next steps. A new directory gets the owner of former, which may be nil.
func (f *restoreFlags) restore(cmd *cobra.Command, state *fsm.State, manifest backup.Manifest, former *process.Borrowed) error {
	if err := admin.CheckMembers(f.initial); err != nil {
		return fmt.Errorf("--initial-cluster: %w", err)
	}
	if f.bump == 0 {
		return fmt.Errorf("--revision-bump: 0 would give new changes the revisions of old ones")
	}
	revision := state.Revision() + f.bump
	if revision > 1<<62 || revision < f.bump {
		return fmt.Errorf("--revision-bump: %d is too far", f.bump)
	}
	defer giveBack(cmp.Or(process.Borrow(f.dir), former.Beside(f.dir, "")), cmd)
	if err := cluster.Restore(f.dir, f.id, f.initial, state, revision, manifest); err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "prepared %s: %d objects; the new cluster begins at revision %d\n", f.dir, cluster.Contents(state).Len(), revision)
	fmt.Fprintf(out, "now start %s with --data-dir %s, and every other member of --initial-cluster with an empty directory; all with the same --initial-cluster\n", f.id, f.dir)
	return nil
}

func snapshotRestoreCommand() *cobra.Command {
	var f restoreFlags
	command := &cobra.Command{
		Use:   "restore FILE --data-dir DIR --id ID --initial-cluster ...",
		Short: "Restore a backup (- for standard input) into the data directory of a new cluster's first node",
		Long: `Prepare the directory of the node that forms a new cluster, so that it begins with what a file holds.

This is done once, for the member whose ID is the lowest; the others start with empty directories and are sent the state. Every
resourceVersion of before has expired in the new cluster: clients list anew. Nothing of the old cluster may run any more.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			manifest, state, err := readBackup(cmd, args[0])
			if err != nil {
				return err
			}
			if manifest.Node == sealNode {
				return fmt.Errorf("%s has the old Leases that `leasehold move seal` saved, and no state of Leasehold: it is for `leasehold move unseal`", args[0])
			}
			return f.restore(cmd, state, manifest, nil)
		},
	}
	f.add(command, "data-dir")
	return command
}
