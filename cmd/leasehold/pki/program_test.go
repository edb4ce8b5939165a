package pki

import "github.com/leasehold/leasehold/cmd/leasehold/internal/commandtest"

var program = commandtest.Of(Command, InitCommand, KubeconfigCommand)

const adminFile = "admin.kubeconfig"
