package operate

import (
	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup"
)

// released holds the data directories of earlier versions.
const released = "../../testdata/released"

var program = commandtest.Of(setup.Command, setup.KubeconfigCommand, RecoverCommand, RepairCommand, SnapshotCommand)
