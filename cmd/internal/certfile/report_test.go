package certfile

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestFilesThatCannotBeUsedAreReportedWithTheReasonUntilTheyCan(t *testing.T) {
	d := openDesk(t)
	assert.Empty(t, d.Unusable())
	d.write(t, "peer.key", []byte("half"))
	d.settle()
	require.Len(t, d.Unusable(), 1)
	assert.Equal(t, "peer", d.Unusable()[0].Certificate)
	assert.Contains(t, d.Unusable()[0].Reason, "peer.key (--peer-key-file)")
	d.writePair(t, "peer", d.own, "n1", day)
	d.settle()
	assert.Empty(t, d.Unusable())
}

func TestAuthoritiesAreTheSameInAnyOrder(t *testing.T) {
	d, other := openDesk(t), newAuthority(t)
	digestOf := func(data ...[]byte) string {
		d.write(t, "ca.crt", slices.Concat(data...))
		d.settle()
		return d.Digests()["client-ca-file"]
	}
	alone, both := digestOf(d.ca.pem), digestOf(d.ca.pem, other.pem)
	assert.NotEqual(t, alone, both)
	assert.Equal(t, both, digestOf(other.pem, d.ca.pem))
}
