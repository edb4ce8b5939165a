//test:extended

package testbed_test

import (
	"fmt"
	"net/http"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/nemesis"
	"github.com/leasehold/leasehold/jepsen/testbed"
)

func TestParseModeTakesOnlyModes(t *testing.T) {
	mode, err := testbed.ParseMode("proxy")
	require.NoError(t, err)
	assert.Equal(t, testbed.Proxy, mode)
	_, err = testbed.ParseMode("docker")
	assert.ErrorContains(t, err, "unknown mode")
}

func TestDeprecatedMethodsWork(t *testing.T) {
	former := filepath.Join(t.TempDir(), "former")
	script := fmt.Sprintf("#!/bin/sh\n[ \"$1\" = version ] && exec echo former\nexec %q \"$@\"\n", binary)
	require.NoError(t, os.WriteFile(former, []byte(script), 0o700))
	b := open(t, testbed.Options{Mode: testbed.Proxy, Nodes: 1, Former: former})

	ca, err := os.ReadFile(b.CAFile())
	require.NoError(t, err)
	assert.Equal(t, ca, b.CA())

	b.create("n1", "first")
	b.Refresh("n1", "missing")
	traced := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) { assert.False(t, got.Reused) }})
	_, _, err = b.request(traced, "n1", http.MethodGet, "/livez", "")
	require.NoError(t, err)

	for _, want := range []string{b.Version(), "former", b.Version()} {
		version, err := nemesis.Exchanger(b).Exchange("n1")
		require.NoError(t, err)
		assert.Equal(t, want, version)
	}
	require.NoError(t, b.Kill("n1"))
	require.NoError(t, b.Start(t.Context(), "n1", nemesis.Life{}))
}
