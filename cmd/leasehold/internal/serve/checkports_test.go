package serve

import (
	"bytes"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAPortOfAllInterfacesIsTried(t *testing.T) {
	taken, err := net.Listen("tcp", ":0")
	require.NoError(t, err)
	defer taken.Close()
	_, port, err := net.SplitHostPort(taken.Addr().String())
	require.NoError(t, err)
	for _, host := range []string{"", "0.0.0.0", "[::]"} {
		assert.NoError(t, tryPort(host+":0"), host)
		assert.ErrorContains(t, tryPort(host+":"+port), "in use", host)
	}
}

func TestTwoMembersAtOneAddressAreWarnedOf(t *testing.T) {
	var out bytes.Buffer
	r := &report{out: &out, told: make(map[string]bool)}
	r.ports(&Config{InitialCluster: map[string]string{"n1": "h:1", "n2": "h:2", "n3": "h:1"}}, false)
	assert.Equal(t, 1, strings.Count(out.String(), "the same address"))
	assert.Contains(t, out.String(), "n1 and n3 have the same address, h:1")
}
