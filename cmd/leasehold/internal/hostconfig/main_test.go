package hostconfig

import (
	"context"
	"errors"
	"net"
	"testing"
)

// TestMain keeps commands that ask the nodes from looking up the tests' hosts, which are only directories.
func TestMain(m *testing.M) {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("tests have no DNS")
	}}
	m.Run()
}
