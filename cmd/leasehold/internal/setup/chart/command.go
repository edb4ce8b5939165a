// Package chart has the commands that the Helm chart runs beside the nodes. Except for pki secrets, they work only in those Pods.
package chart

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/backups"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/internal/statefulset"
)

// Command returns the command chart. snapshot is a new instance of the command with that name.
func Command(node NodeCheck, snapshot *cobra.Command) *cobra.Command {
	command := &cobra.Command{
		Use:   "chart",
		Short: "Run the Helm chart's Jobs (internal)",
		Long: `The Helm chart runs these commands in its Jobs. You do not need to run them
yourself.`,
		Example: backupExample,
	}
	command.AddCommand(checkCommand(node), backupCommand(), deliverCommand(), restoreCommand(snapshot), revokeCommand(), rolloutCommand(), waitCommand())
	return command
}

const backupExample = `  # Save a backup with the kubeconfig in KUBECONFIG
  leasehold chart backup --dir /backup --name leasehold --retain 24`

func backupCommand() *cobra.Command {
	var config backups.Config
	command := &cobra.Command{
		Use:   "backup",
		Short: "Save a backup and delete the oldest backups",
		Long: `Save a backup, delete the oldest backups of the same cluster, and list all
backups in the directory.`,
		Example: backupExample,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if config.Dir == "" || config.Node == "" || config.Retain < 1 {
				return errors.New("--dir and --name are required, and --retain must be at least 1")
			}
			failed := saveBackup(cmd.Context(), config, cmd.ErrOrStderr())
			files, err := os.ReadDir(config.Dir) // also without a cluster: a restore needs a file's name
			for _, file := range files {
				if strings.HasSuffix(file.Name(), ".backup") {
					fmt.Fprintln(cmd.OutOrStdout(), printable.Line(file.Name()))
				}
			}
			return cmp.Or(failed, err)
		},
	}
	command.Flags().StringVar(&config.Dir, "dir", "", "existing directory for the backups")
	command.Flags().StringVar(&config.Node, "name", "", "name of the Helm release, used in the backup file names")
	command.Flags().IntVar(&config.Retain, "retain", 0, "number of backups to keep")
	return command
}

func saveBackup(ctx context.Context, config backups.Config, log io.Writer) error {
	var fetched bytes.Buffer
	anyError := func(error) bool { return true } // the requests only read
	err := repeat(ctx, networkDelay, anyError, func() error {
		at, err := new(admin.Client).SnapshotSource(ctx)
		if err != nil {
			return err
		}
		fetched.Reset()
		return admin.FetchSnapshot(ctx, at, &fetched)
	})
	if err != nil {
		return err
	}
	manifest, state, err := backup.Receive(&fetched)
	if err != nil {
		return err
	}
	config.Ancestry = func() string { return manifest.Ancestry }
	own, _, _ := strings.Cut(manifest.Ancestry, ",") // a cluster has a backup ID only after a restore, or with --backup-dir
	return backups.Save(state, cluster.ClusterID{Name: cmp.Or(manifest.Cluster, own)}, config, process.NewLogger(log, "info", "text"))
}

// restoreCommand wraps the command snapshot restore.
func restoreCommand(snapshot *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:   "restore FILE DATA-DIR ID INITIAL-CLUSTER",
		Short: "Restore a backup into the first Pod's volume",
		Long: `Restore a backup, as "leasehold snapshot restore" does. If DATA-DIR holds an
earlier restore, it is overwritten only if no node has used it yet. If FILE does
not exist, the error lists the files in its directory.`,
		Example: `  # Prepare the volume of a single node
  leasehold chart restore /backup/leases.backup /var/lib/leasehold n0 n0=n0:7543`,
		Args: cobra.ExactArgs(4),
		RunE: func(cmd *cobra.Command, args []string) error {
			var printed strings.Builder
			defer func() { // its last line is advice for a host
				result, _, _ := strings.Cut(printed.String(), "now start ")
				fmt.Fprint(cmd.OutOrStdout(), result)
			}()
			snapshot.SetOut(&printed)
			snapshot.SilenceErrors, snapshot.SilenceUsage = true, true
			snapshot.SetArgs([]string{"restore", args[0], "--data-dir=" + args[1], "--id=" + args[2], "--initial-cluster=" + args[3]})
			return statefulset.Restore(args[1], func() error {
				if info, err := os.Stat(args[0]); err != nil || info.IsDir() {
					return fmt.Errorf("restore.file: %w; files on the volume:%s", cmp.Or(err, fmt.Errorf("%s is a directory", args[0])), filesNear(args[0]))
				}
				return snapshot.ExecuteContext(cmd.Context())
			})
		},
	}
}

// filesNear lists the nearest existing directory of a path, with a newline before each entry.
func filesNear(path string) (list string) {
	entries, err := os.ReadDir(path)
	if err != nil && path != filepath.Dir(path) {
		return filesNear(filepath.Dir(path))
	}
	for _, entry := range entries {
		if name := entry.Name(); !strings.HasPrefix(name, "..") && name != "lost+found" { // the volume's own
			list += "\n  " + printable.Line(filepath.Join(path, name))
		}
	}
	return cmp.Or(list, " none in "+printable.Line(path))
}
