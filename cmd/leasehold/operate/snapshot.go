package operate

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/setting"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/backup"
)

// SnapshotCommand returns the command snapshot, which saves, inspects and restores backups.
func SnapshotCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "snapshot",
		Short: "Back up and restore a cluster",
		Long: `Back up and restore a cluster. "save" writes a backup of a running cluster, "inspect" verifies a backup, and "restore" creates a
new cluster from one. For scheduled backups, give the nodes "leasehold serve --backup-dir".

If only one node has lost its data, no backup is needed: use "leasehold repair".

"from-etcd" and "to-etcd" copy the Leases of a Kubernetes cluster between its etcd and a backup, for a migration with all kube-apiservers
stopped. To migrate without downtime, use "leasehold move".`,
		Example: `  # Back up the cluster, and verify the backup
  leasehold snapshot save leases.backup --kubeconfig admin.kubeconfig
  leasehold snapshot inspect leases.backup`,
	}
	command.AddCommand(snapshotSaveCommand(), snapshotInspectCommand(), snapshotRestoreCommand(), snapshotFromEtcdCommand(), snapshotToEtcdCommand())
	return command
}

func snapshotSaveCommand() *cobra.Command {
	var client admin.Client
	var target backupTarget
	command := &cobra.Command{
		Use:   "save FILE",
		Short: "Back up a running cluster to a file",
		Long: `Back up all objects of a running cluster to FILE, or to standard output if FILE is "-". The backup is verified before it replaces
an earlier one, and it does not block writes. It contains no certificates and no list of members.

The command needs a user with the role leasehold:operator, such as the one in the admin.kubeconfig that "leasehold init" writes. It reads
from any node that is ready, or only from the server of --context.` + staticPodHelp,
		Example: `  # Back up the cluster
  leasehold snapshot save leases.backup --kubeconfig admin.kubeconfig

  # Write a compressed backup
  leasehold snapshot save - --kubeconfig admin.kubeconfig | gzip > leases.gz`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			target.file = args[0]
			if err := target.check(); err != nil {
				return err
			}
			at, err := client.SnapshotSource(cmd.Context())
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
	client.Kubeconfig.Add(command)
	command.Flags().Lookup("context").Usage = "name of the kubeconfig context whose server is read (default any node that is ready)"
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
		Short: "Verify a backup and print a summary",
		Long: `Verify the backup in FILE, or on standard input if FILE is "-". Print its revision, when and where it was saved, and the number of
objects in each namespace. The exit status is 1 if the backup is corrupt or incomplete.`,
		Example: `  # Verify a backup
  leasehold snapshot inspect leases.backup`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkOutput(output); err != nil {
				return err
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
	addOutput(command, &output)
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

// restoreFlags describe a new cluster and the data directory of its first node.
type restoreFlags struct {
	dir, id string
	initial map[string]string
	bump    uint64
}

func (f *restoreFlags) add(command *cobra.Command, dir string) {
	flags := command.Flags()
	flags.StringVar(&f.dir, dir, "", "data directory to prepare, which must be new or empty")
	flags.StringVar(&f.id, "id", "", "ID of this node, which must be the lowest in --initial-cluster")
	setting.Pairs(flags, &f.initial, "initial-cluster", "all members of the new cluster and their peer addresses, as ID=HOST:PORT,...")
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
	if _, member := f.initial[f.id]; member {
		if lowest := slices.Min(slices.Collect(maps.Keys(f.initial))); lowest != f.id {
			return fmt.Errorf("--id: must be %s, the lowest ID in --initial-cluster; the other members start with empty data directories. "+
				"If %[1]s was removed or replaced, list the current members instead, here and in every serve.yaml", lowest)
		}
	}
	if f.bump == 0 {
		return fmt.Errorf("--revision-bump: must be greater than 0, or the new cluster would reuse old revisions")
	}
	revision := state.Revision() + f.bump
	if revision > 1<<62 || revision < f.bump {
		return fmt.Errorf("--revision-bump: %d is too large", f.bump)
	}
	defer giveBack(cmp.Or(process.Borrow(f.dir), former.Beside(f.dir, "")), cmd)
	if err := cluster.Restore(f.dir, f.id, f.initial, state, revision, manifest); err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	dir, id := printable.Line(f.dir), printable.Line(f.id)
	fmt.Fprintf(out, "prepared %s: %d objects; the new cluster begins at revision %d\n", dir, cluster.Contents(state).Len(), revision)
	fmt.Fprintf(out, "now start %s with --data-dir %s, and the other members with empty data directories; give all the same --initial-cluster\n", id, dir)
	return nil
}

func snapshotRestoreCommand() *cobra.Command {
	var f restoreFlags
	command := &cobra.Command{
		Use:   "restore FILE --data-dir DIR --id ID --initial-cluster MEMBERS",
		Short: "Restore a backup as a new cluster",
		Long: `Restore the backup in FILE, or on standard input if FILE is "-", as a new cluster. Writes after the backup are lost.

` + whichRecoveryHelp + `

To restore:

  1. Stop all nodes of the old cluster permanently, and move the contents
     of their data directories away.
  2. In every serve.yaml, set initial-cluster to all members of the new
     cluster, with their peer ports. Update it if you have ever added or
     replaced a node: pki/cluster.yaml lists the current ones, and a peer
     port is the API port plus 100.
  3. Run this command once, on the host of the member with the lowest ID,
     as the user that runs the server, with the values in its serve.yaml.
  4. Start all members. The others start with empty data directories, and
     receive the data from the first.

To restore on new hosts, replace step 2: run "leasehold init" in a new directory and unpack its bundles. Clients then need new kubeconfigs.

The new cluster does not know about Leases acquired after the backup, and may grant them again. Stop their holders first, or wait until
those Leases expire. A job with "lock --once" that ran after the backup can run again. Clients that watch Leases list them again.`,
		Example: `  # Restore a backup on host1, the first of three nodes
  leasehold snapshot restore leases.backup --data-dir /var/lib/leasehold \
    --id n1 --initial-cluster n1=host1:7543,n2=host2:7543,n3=host3:7543`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			manifest, state, err := readBackup(cmd, args[0])
			if err != nil {
				return err
			}
			if manifest.Node == sealNode {
				return fmt.Errorf("%s was saved by `leasehold move seal` and is not a backup of a Leasehold cluster: use it with `leasehold move unseal`", args[0])
			}
			return f.restore(cmd, state, manifest, nil)
		},
	}
	f.add(command, "data-dir")
	return command
}
