package setup

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
)

var program = commandtest.Of(Command, InitCommand, KubeconfigCommand, func() *cobra.Command { return ConfigCommand(nil) })

const adminFile = "admin.kubeconfig"

// TestMain keeps commands that ask the nodes from looking up the tests' hosts.
func TestMain(m *testing.M) {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("tests have no DNS")
	}}
	m.Run()
}
