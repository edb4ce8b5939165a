package certfile

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/revocation"
)

func TestARevokedUserOfASharedCAIsNoPeer(t *testing.T) {
	list, err := revocation.Parse([]byte("user prometheus\n"))
	require.NoError(t, err)
	k := &Keeper{config: Config{SharedCA: true}, revoked: &source[RevocationFile]{}}
	k.revoked.current.Store(&RevocationFile{List: list})
	require.ErrorContains(t, k.RevokedPeer([]*x509.Certificate{{Subject: pkix.Name{CommonName: "prometheus"}}}), `user "prometheus"`)
}
