package pki

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/commandtest"
)

var program = commandtest.Of(Command, InitCommand, KubeconfigCommand, func() *cobra.Command { return ConfigCommand(nil) })

const adminFile = "admin.kubeconfig"
