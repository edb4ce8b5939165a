package operate

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
)

// StatusCommand returns the command status.
func StatusCommand(node NodeFlags) *cobra.Command {
	var output string
	var watch bool
	from := statusFlags{node: node}
	command := &cobra.Command{
		Use:   "status [--kubeconfig FILE | --data-dir DIR | --config FILE] [--watch] [-o json]",
		Short: "Show whether the cluster serves and what is wrong, and role, term, revision, lag and readiness of each node",
		Long: `Show whether the cluster serves and what is wrong, and role, term, revision, lag and readiness of each node.

With a kubeconfig it asks every node that the file names. On a node's own machine, --data-dir or --config asks that node, which asks the
other members. That needs no kubeconfig, and works for the user that runs the server and for root.
On a control plane host with the static Pod, this command, cluster, move and snapshot need no flags.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if output != "table" && output != "json" {
				return fmt.Errorf("--output: %q is neither table nor json", output)
			}
			ask, err := from.source()
			if err != nil {
				return err
			}
			warnOfLostProbes(cmd.ErrOrStderr(), kubernetesDir)
			if watch {
				ctx, restore := process.UntilQuitKey(cmd.Context(), cmd.OutOrStdout())
				defer restore()
				return watchStatus(ctx, cmd.OutOrStdout(), ask, output)
			}
			nodes, err := ask(cmd.Context())
			if err != nil {
				return err
			}
			if err := printStatus(cmd.OutOrStdout(), nodes, output); err != nil {
				return err
			}
			if len(answered(nodes)) == 0 {
				return errors.New("no node tells how it is")
			}
			if _, good := verdict(nodes); !good {
				return errors.New("the cluster does not serve as it should")
			}
			return nil
		},
	}
	command.Flags().StringVar(&from.kubeconfig, "kubeconfig", "", "file whose contexts node-* are the nodes "+kubeconfig.DefaultHelp)
	command.Flags().StringVar(&from.dataDir, "data-dir", "", "on a node's own machine, its data directory")
	command.Flags().StringVar(&from.config, "config", "", "on a node's own machine, the YAML file of its flags, which names its data directory")
	command.Flags().StringVarP(&output, "output", "o", "table", "table or json")
	command.Flags().BoolVarP(&watch, "watch", "w", false, "repeat every two seconds until q or an interrupt")
	return command
}
