package operate

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

var errMoveAlarm = errors.New("an alarm is on")

func moveStatusCommand() *cobra.Command {
	var client admin.Client
	var output string
	command := &cobra.Command{
		Use:   "status [-o json]",
		Short: "Show the phase, the copy's lag, which kube-apiservers relay, the alarms and the next step",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if output != "table" && output != "json" {
				return fmt.Errorf("--output: %q is neither table nor json", output)
			}
			warnOfLostProbes(cmd.ErrOrStderr(), kubernetesDir)
			var status etcd.MoveStatus
			if err := askMove(cmd.Context(), &client, http.MethodGet, nil, &status); err != nil {
				return fmt.Errorf("%w\nnext: make Leasehold answer; `leasehold status` shows its nodes", err)
			}
			if err := printMove(cmd.OutOrStdout(), status, output); err != nil || len(status.Alarms) == 0 {
				return err
			}
			return errMoveAlarm
		},
	}
	addMoveKubeconfig(command, &client.Kubeconfig)
	command.Flags().StringVarP(&output, "output", "o", "table", "table or json")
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
	fmt.Fprintf(table, "phase\t%s, epoch %d\n", status.Phase, status.Epoch)
	if status.Copied {
		fmt.Fprintf(table, "copy\t%d Leases, %s behind\n", status.Leases, seconds(status.LagSeconds))
	}
	if status.Sealed {
		fmt.Fprintln(table, "old Leases\tsealed")
	}
	for _, server := range status.Servers {
		fmt.Fprintf(table, "kube-apiserver %s\t%s\n", server, server.Writes)
	}
	for _, member := range status.Members {
		if member.Problem != "" {
			fmt.Fprintf(table, "node %s\t%s\n", member.ID, member.Problem)
		} else if member.WatchCaches > 0 {
			fmt.Fprintf(table, "node %s\twatch caches: %d\n", member.ID, member.WatchCaches)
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

// moveCautions returns the alarms of a move and the silent kube-apiservers, which the leader reports.
func moveCautions(nodes []admin.Node) (all []caution) {
	for _, n := range nodes {
		for _, alarm := range n.MoveAlarms {
			all = append(all, caution{"an alarm of the move is on", alarm})
		}
		for _, warning := range n.SilentAPIServers {
			all = append(all, caution{"a kube-apiserver is not renewing its Lease", warning})
		}
	}
	return all
}
