package operate

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup"
)

// released holds the data directories of earlier versions.
const released = "../../testdata/released"

var program = commandtest.Of(setup.Command, setup.KubeconfigCommand, RecoverCommand, RepairCommand, SnapshotCommand,
	func() *cobra.Command { return StatusCommand(nil) })
