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

// whichRecoveryHelp is part of the help of each command that it names.
const whichRecoveryHelp = `Choose the command by what was lost:

  one node's data; a majority still runs     leasehold repair
  one host; a majority still runs            see leasehold cluster --help
  a majority; one data directory is intact   leasehold recover
  all data, or the data is wrong             leasehold snapshot restore`

// RecoverCommand returns the command recover, for a cluster that has lost a majority of its members.
func RecoverCommand() *cobra.Command {
	var f restoreFlags
	var from string
	var lost bool
	command := &cobra.Command{
		Use:   "recover --from DIR --to DIR --id ID --initial-cluster MEMBERS",
		Short: "Recover from a lost quorum with one node's data",
		Long: `Create a new cluster from the data directory of one surviving node, after a majority of the members is permanently lost. If you can
bring a majority back, do that instead: nothing is lost then.

` + whichRecoveryHelp + `

To recover:

  1. If several nodes survive, choose the one with the highest APPLIED
     index in "leasehold status".
  2. Stop all nodes permanently. If old members keep running, there will
     be two clusters, and a Lease can have two holders.
  3. Run this command once, with --the-others-are-lost. It only reads
     --from. --id is the lowest ID of the new cluster, whichever node the
     data is from.
  4. Start that member with the directory --to, and the others with empty
     data directories. Give all the same --initial-cluster.

Writes that only the lost members had are lost, even if they were acknowledged. Writes that were never acknowledged may appear. Open
watches expire, so informers list again.`,
		Example: `  # Create a new cluster of three from the old data directory of this host
  leasehold recover --from /var/lib/leasehold.old --to /var/lib/leasehold \
    --id n1 --initial-cluster n1=host1:7543,n2=host2:7543,n3=host3:7543 \
    --the-others-are-lost`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !lost {
				return errors.New("nothing was done: add --the-others-are-lost to confirm that the quorum cannot be restored and that no old member is running")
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
