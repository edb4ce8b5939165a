package proxy

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
)

func TestBackendsThatCanNeverWorkAreRejected(t *testing.T) {
	for says, addresses := range map[string][]string{
		"is not a port":        {"host:7443;", "host:0", "host:65536", "host:-1", "host:+1", "host:https", "host: 1", "host:1/", "host:1\u009b"},
		"not a URL":            {"https://host:7443", "https://host"},
		"must be HOST:PORT":    {"", "host", "host:", "7443", "[::1]"},
		"with commas":          {"a:1;b:1", "a:1 b:1", "::1:7443"},
		"the host is missing":  {":7443"},
		"is not a host name":   {"a b:1", "'a:1", "n1=a:1", "me@a:1", "${HOST}:1", "a..b:1", ".a:1", "*:1", "10.0.0.256:1", "10.0.1:1", "a\u200b:1"},
		"only an IPv6 address": {"[host]:1", "[10.0.0.1]:1", "[::g]:1"},
		"zones":                {"[fe80::1%eth0]:1"},
	} {
		for _, address := range addresses {
			_, err := New(Config{Backends: []string{"good:1", address}})
			assert.ErrorContains(t, err, fmt.Sprintf("--backends: invalid address %q: ", address))
			assert.ErrorContains(t, err, says, address)
		}
	}
}

func TestUnusualBackendsAreAccepted(t *testing.T) {
	_, err := New(Config{Backends: []string{
		"not-yet.invalid:7443", "my_host:1", "Host.Example.:65535", "1st:07443", "10.0.0.1:1", "[::1]:1", "[::ffff:10.0.0.1]:1",
	}})
	assert.NoError(t, err)
}

func TestListenAddressesAreCheckedFirst(t *testing.T) {
	for _, flag := range []string{"--listen", "--metrics-listen"} {
		for _, address := range []string{"127.0.0.1:7493;", "127.0.0.1:", "7493", "127.0.0.1:65536", "http://127.0.0.1:7493"} {
			_, err := commandtest.Of(Command).Run(t, "proxy", flag, address)
			assert.ErrorContains(t, err, fmt.Sprintf("%s: invalid address %q: ", flag, address))
		}
	}
	assert.Error(t, checkListen("--listen", ""))
	for _, address := range []string{":7493", "127.0.0.1:0", "localhost:https", "[fe80::1%eth0]:1"} {
		assert.NoError(t, checkListen("--listen", address))
	}
}
