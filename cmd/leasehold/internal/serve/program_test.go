package serve

import (
	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup"
)

var program = commandtest.Of(Command, setup.Command, setup.KubeconfigCommand)
