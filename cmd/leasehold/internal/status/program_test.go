package status

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup"
)

var program = commandtest.Of(setup.Command, setup.KubeconfigCommand, func() *cobra.Command { return Command(nil) })
