package status

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/kubeflags"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/internal/staticpod"
)

// Command returns the command status.
func Command(node NodeFlags) *cobra.Command {
	var output, waitFor string
	var watch bool
	var wait time.Duration
	from := sourceFlags{node: node}
	command := &cobra.Command{
		Use:   "status",
		Short: "Show the health of the cluster and of each node",
		Long: `Show whether the cluster is healthy, what needs attention, and the role, term,
revision, lag and readiness of each node. "leasehold status" and "leasehold
cluster status" are the same command.

In the table, REVISION is the node's latest resourceVersion, APPLIED is the last
Raft log entry that it has applied, and LAG is the number of committed entries
that it has yet to apply.

The command queries the nodes in the kubeconfig's node-* contexts. If there are
none, it uses the current context. --context selects one cluster's nodes. The
user must be an administrator or have the role leasehold:operator. A member that
cannot be queried is listed and counted as the leader reports it.

On a node's host, --data-dir or --config gets the status of all members through
the local node. This needs no kubeconfig, and works for root and for the user
that runs the server. On a control plane host with the static Pod, no flags are
needed.

The exit status is 1 if the cluster is not serving clients, if nodes belong to
different clusters, or if their logs or data conflict. Otherwise it is 0, even
with warnings or a node down. Without a quorum, the output names the node to
recover from.

With --wait, nothing is printed until all members are ready. If the time runs
out first, the last result is printed and the exit status is 1. If any node has
an OIDC issuer's signing keys, --wait also waits for the others to fetch them.
To wait for a new node that is not a member yet, add --wait-for.`,
		Example: `  # Check the cluster
  leasehold status --kubeconfig admin.kubeconfig

  # Wait up to two minutes for all nodes to be ready
  leasehold status --kubeconfig admin.kubeconfig --wait 2m

  # Check the cluster from a node's host, without a kubeconfig
  leasehold cluster status --data-dir /var/lib/leasehold`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := kubeflags.CheckOutput(output); err != nil {
				return err
			}
			switch {
			case wait < 0:
				return fmt.Errorf("--wait: must not be negative, got %s", wait)
			case wait == 0 && waitFor != "":
				return errors.New("--wait-for requires --wait")
			case wait > 0 && watch:
				return errors.New("--wait cannot be used with --watch")
			}
			from.waits = wait > 0 && waitFor == ""
			ask, err := from.source(cmd.Context())
			if err != nil {
				return err
			}
			staticpod.WarnOfLostProbes(cmd.ErrOrStderr())
			if watch {
				ctx, restore := process.UntilQuitKey(cmd.Context(), cmd.OutOrStdout())
				defer restore()
				return watchStatus(ctx, cmd.OutOrStdout(), ask, output)
			}
			nodes, err := awaitStatus(cmd.Context(), cmd.ErrOrStderr(), confirmed(ask), wait, waitFor)
			if err != nil {
				return err
			}
			var unmet []caution
			if wait > 0 {
				unmet = awaitedCautions(nodes, waitFor)
			}
			if err := printStatus(cmd.OutOrStdout(), nodes, output, unmet...); err != nil {
				return err
			}
			if len(answered(nodes)) == 0 {
				return errors.New("failed to get the status of any node")
			}
			if _, good := verdict(nodes); !good {
				return errors.New("the cluster is unhealthy")
			}
			if wait > 0 {
				return checkReady(nodes, waitFor)
			}
			return nil
		},
	}
	from.kube.Add(command)
	command.Flags().StringVar(&from.dataDir, "data-dir", "", "data directory of a node on this host; queries that node directly, with no need for a kubeconfig")
	command.Flags().StringVar(&from.config, "config", "", "configuration file of a node on this host; queries that node directly, with no need for a kubeconfig")
	kubeflags.AddOutput(command, &output)
	command.Flags().BoolVarP(&watch, "watch", "w", false, "refresh every two seconds until you press q or Ctrl-C")
	command.Flags().DurationVar(&wait, "wait", 0, "how long to wait for all nodes to be ready, such as 30s or 2m")
	command.Flags().StringVar(&waitFor, "wait-for", "", "with --wait: wait only for the node with this ID, for example if others are known to be down")
	return command
}
