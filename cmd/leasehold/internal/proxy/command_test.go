package proxy

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

func TestTheBalancerTakesUpAChangedAuthority(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ca.crt")
	change := func() *x509.CertPool {
		authority, _, err := ca.NewAuthority("authority", 1, time.Now())
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, authority, 0o600))
		pool := x509.NewCertPool()
		require.True(t, pool.AppendCertsFromPEM(authority))
		return pool
	}
	first := change()
	known, err := trustIn(file)
	require.NoError(t, err)
	assert.True(t, first.Equal(known().RootCAs))
	second := change()
	assert.True(t, second.Equal(known().RootCAs))
	require.NoError(t, os.WriteFile(file, []byte("half of it"), 0o600))
	assert.True(t, second.Equal(known().RootCAs), "what cannot be used leaves what was there before")
}
