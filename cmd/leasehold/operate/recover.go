package operate

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/version"
	"github.com/leasehold/leasehold/fsm/backup"
)

// RecoverCommand returns the command recover, for a cluster that has lost a majority of its members.
func RecoverCommand() *cobra.Command {
	var f restoreFlags
	var from string
	var lost bool
	command := &cobra.Command{
		Use:   "recover --from DIR --to DIR --id ID --initial-cluster ... --the-others-are-lost",
		Short: "Start a new cluster from the data of one node, after the quorum is lost permanently",
		Long: `Begin a new cluster with what the data directory of one stopped node still has, after a majority of the members is lost for good.

Changes that only the lost members had are gone, acknowledged ones too, and some that were never acknowledged may be there. If
members that are called lost still run, there will be two clusters, and two holders of each Lease. Where a majority can be brought
back, do that instead. Of several surviving nodes take the one whose status showed the highest applied index.

The old directory is only read. Every resourceVersion of before has expired in the new cluster: clients list anew.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !lost {
				return errors.New("nothing was done: --the-others-are-lost must say that no majority of the members can be brought back, and that none of them runs any more")
			}
			former := process.Borrow(from)
			defer giveBack(former, cmd)
			state, err := cluster.Salvage(from, hclog.NewNullLogger())
			if err != nil {
				return fmt.Errorf("--from: %w", err)
			}
			return f.restore(cmd, state, backup.Manifest{Version: version.Number, Saved: time.Now(), Node: f.id}, former)
		},
	}
	command.Flags().StringVar(&from, "from", "", "data directory of the surviving node, which must be stopped")
	command.Flags().BoolVar(&lost, "the-others-are-lost", false, "confirm that no quorum can be restored and that no old member still runs")
	_ = command.MarkFlagRequired("from") // fails for a flag that is not there
	f.add(command, "to")
	return command
}
