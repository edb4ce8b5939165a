package move

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/kubeflags"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/staticpod"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

var errMoveAlarm = errors.New("a migration alarm is active")

// moveLegend explains the phases, and the ways in which a kube-apiserver writes.
var moveLegend = map[string]string{
	"Own": "before a migration or after its cutover: Leasehold stores Leases itself, without proxying to etcd", "Relay": "Leasehold proxies to etcd and keeps a copy", "Leaving": "rolling back to etcd", "Away": "only etcd has the Leases",
	"relayed": "writes Leases through Leasehold", "direct": "writes Leases straight to etcd", "unseen": "no Lease write seen yet",
}

func statusCommand() *cobra.Command {
	var client admin.Client
	var output string
	command := &cobra.Command{
		Use:   "status [-o json]",
		Short: "Show the state of a migration and the next step",
		Long: `Show the migration's phase, where the Leases are stored, and how far Leasehold's
copy lags. Also list the kube-apiservers that write through Leasehold, any
alarms, and the next step. The exit status is 1 while an alarm is active.

For the health of Leasehold's own nodes, use "leasehold status".` + staticpod.Help,
		Example: `  # Show the state of the migration
  leasehold move status --kubeconfig admin.kubeconfig`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := kubeflags.CheckOutput(output); err != nil {
				return err
			}
			staticpod.WarnOfLostProbes(cmd.ErrOrStderr())
			var status etcd.MoveStatus
			if err := askMove(cmd.Context(), &client, http.MethodGet, nil, &status); err != nil {
				return fmt.Errorf("%w\nnext: check Leasehold's nodes with `leasehold status`", err)
			}
			if err := printMove(cmd.OutOrStdout(), status, output); err != nil || len(status.Alarms) == 0 {
				return err
			}
			return errMoveAlarm
		},
	}
	client.Kubeconfig.Add(command)
	kubeflags.AddOutput(command, &output)
	return command
}

func printMove(out io.Writer, status etcd.MoveStatus, output string) error {
	if output == "json" {
		return printable.WriteJSON(out, status)
	}
	next := status.Next
	status = printable.Fields(status)
	status.Next = next // may have several lines
	tellStore(out, status)
	table := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	fmt.Fprintf(table, "phase\t%s, epoch %d (%s; the epoch counts migration and rollback attempts)\n", status.Phase, status.Epoch, cmp.Or(moveLegend[status.Phase], "unknown phase"))
	if status.Copied {
		fmt.Fprintf(table, "copy\t%d Leases, %s behind etcd\n", status.Leases, seconds(status.LagSeconds))
	}
	if status.Sealed {
		fmt.Fprintln(table, "old Leases\tsealed (made unreadable in etcd)")
	}
	for _, server := range status.Servers {
		fmt.Fprintf(table, "kube-apiserver %s\t%s (%s)\n", server, server.Writes, cmp.Or(moveLegend[server.Writes], "unknown state"))
	}
	for _, member := range status.Members {
		if member.Problem != "" {
			fmt.Fprintf(table, "node %s\t%s\n", member.ID, member.Problem)
		} else if member.WatchCaches > 0 {
			fmt.Fprintf(table, "node %s\tserves Leases to %d kube-apiserver watch cache(s)\n", member.ID, member.WatchCaches)
		}
	}
	if status.Progress != "" {
		fmt.Fprintf(table, "progress\t%s\n", status.Progress)
	}
	if status.Problem != "" {
		fmt.Fprintf(table, "last error\t%s\n", status.Problem)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	return tellNext(out, status)
}

func tellNext(out io.Writer, status etcd.MoveStatus) error {
	for _, alarm := range status.Alarms {
		fmt.Fprintf(out, "ALARM: %s\n", printable.Line(alarm))
	}
	_, err := fmt.Fprintf(out, "next: %s\n", printable.Lines(status.Next))
	return err
}

func seconds(s float64) time.Duration {
	return time.Duration(s * float64(time.Second)).Round(time.Millisecond)
}
