package move

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/operate"
)

// released holds the data directories of earlier versions.
const released = "../../testdata/released"

var program = commandtest.Of(func() *cobra.Command {
	snapshot := operate.SnapshotCommand()
	snapshot.AddCommand(FromEtcdCommand(), ToEtcdCommand())
	return snapshot
})
