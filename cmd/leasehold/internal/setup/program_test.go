package setup

import (
	"context"
	"errors"
	"net"
	"os"
	"testing"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
)

var program = commandtest.Of(Command, InitCommand, KubeconfigCommand, func() *cobra.Command { return ConfigCommand(nil) })

const adminFile = "admin.kubeconfig"

// TestMain keeps commands that ask the nodes from contacting the tests' hosts.
func TestMain(m *testing.M) {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("tests have no DNS")
	}}
	os.Setenv("HTTPS_PROXY", "http://proxy.invalid") // for hosts that are IP addresses; loopback needs no proxy
	os.Setenv("NO_PROXY", "localhost")
	m.Run()
}
