package httpapi

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"testing"
)

// TestMain runs the tests. If LEASEHOLD_TEST_SERVE is an address, it instead serves a handler with a store of one node there until it is
// killed, for tools that examine only the HTTP server.
func TestMain(m *testing.M) {
	address := os.Getenv("LEASEHOLD_TEST_SERVE")
	if address == "" {
		os.Exit(m.Run())
	}
	if err := serve(address); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func serve(address string) error {
	handler, err := New(Config{Authenticator: knownTokens()}, newOneNode(new(testing.T)))
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	certified := httptest.NewTLSServer(nil) // only for its certificate
	certified.Close()
	fmt.Println("serving on", listener.Addr(), "with tokens", adminToken, "and", userToken)
	return NewHTTPServer(handler, &tls.Config{Certificates: certified.TLS.Certificates}, nil).ServeTLS(listener, "", "")
}
