// Package chart has the commands that the Helm chart runs in its Jobs. Except for pki secrets, they work only in those Pods.
package chart

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"strings"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/backups"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
	"github.com/leasehold/leasehold/fsm/backup"
)

// Command returns the command chart.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:     "chart",
		Short:   "Run a Job of the Helm chart",
		Long:    "The Helm chart runs these commands in its Jobs. You do not need to run them yourself.",
		Example: backupExample,
	}
	command.AddCommand(checkCommand(), backupCommand(), deliverCommand(), revokeCommand())
	return command
}

const backupExample = `  # Save a backup with the kubeconfig in KUBECONFIG
  leasehold chart backup --dir /backup --name leasehold --retain 24`

func backupCommand() *cobra.Command {
	var config backups.Config
	command := &cobra.Command{
		Use:     "backup",
		Short:   "Save a backup and delete the cluster's oldest ones",
		Long:    "Save a backup, delete the oldest backups of the same cluster, and list all backups in the directory.",
		Example: backupExample,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if config.Dir == "" || config.Node == "" || config.Retain < 1 {
				return errors.New("--dir, --name and a --retain of at least 1 are required")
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
	command.Flags().StringVar(&config.Node, "name", "", "name of the release, which is part of the files' names")
	command.Flags().IntVar(&config.Retain, "retain", 0, "number of backups to keep")
	return command
}

func saveBackup(ctx context.Context, config backups.Config, log io.Writer) error {
	at, err := new(admin.Client).SnapshotSource(ctx)
	if err != nil {
		return err
	}
	var fetched bytes.Buffer
	if err := admin.FetchSnapshot(ctx, at, &fetched); err != nil {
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

func deliverCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "deliver SOURCE-NAMESPACE NAMESPACE/SECRET...",
		Short: "Copy Secrets to other namespaces",
		Long:  "Copy the data of Secrets to existing Secrets of the same name in other namespaces, with the Pod's service account.",
		Example: `  # Update a user's Secret in the namespace team-a
  leasehold chart deliver leasehold team-a/leasehold-user-app`,
		Args: cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			api, err := inCluster()
			if err != nil {
				return err
			}
			var failures []error // one missing namespace must not let the others' certificates expire
			for _, target := range args[1:] {
				namespace, name, _ := strings.Cut(target, "/")
				if err := copySecret(cmd.Context(), api, name, args[0], namespace); err != nil {
					failures = append(failures, fmt.Errorf("secret %q: %w", target, err))
					continue
				}
				fmt.Fprintf(cmd.OutOrStdout(), "secret %q is up to date\n", target)
			}
			return errors.Join(failures...)
		},
	}
}

func copySecret(ctx context.Context, api *kubeAPI, name, from, to string) error {
	path := func(namespace string) string { return "/api/v1/namespaces/" + namespace + "/secrets/" + name }
	var source, target corev1.Secret
	if err := cmp.Or(api.do(ctx, http.MethodGet, path(from), &source), api.do(ctx, http.MethodGet, path(to), &target)); err != nil {
		return err
	}
	if maps.EqualFunc(source.Data, target.Data, bytes.Equal) {
		return nil
	}
	target.Data = source.Data
	return api.do(ctx, http.MethodPut, path(to), &target)
}
