package certfile

import (
	"crypto/tls"
	"crypto/x509"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestHTTP2ComesFirstOnlyIfAskedForOrForTheAggregator(t *testing.T) {
	assert.Equal(t, []string{"http/1.1", "h2"}, new(Keeper).API().NextProtos)
	assert.Equal(t, []string{"h2", "http/1.1"}, (&Keeper{config: Config{PreferHTTP2: true}}).API().NextProtos)

	aggregated := &Keeper{frontProxy: &source[Authorities]{}}
	aggregated.frontProxy.current.Store(&Authorities{pool: x509.NewCertPool()})
	for name, first := range map[string]string{"leasehold.kube-system.svc": "h2", "node-1": "http/1.1"} {
		config, err := aggregated.API().GetConfigForClient(&tls.ClientHelloInfo{ServerName: name})
		require.NoError(t, err)
		assert.Equal(t, first, config.NextProtos[0], name)
	}
}
