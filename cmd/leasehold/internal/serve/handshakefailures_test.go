package serve

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/httpapi/auth"
)

func TestFailedHandshakesAreLoggedAndCounted(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	j.start()
	j.awaitEtcd(j.client("etcd-ca", "apiserver"))
	j.callEtcd(j.client("ca", "apiserver"))
	_, err := tls.Dial("tcp", j.address("listen"), &tls.Config{RootCAs: x509.NewCertPool()})
	require.Error(t, err)
	admin := j.client("ca", "admin", auth.Masters)
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		assert.Regexp(t, `TLS handshake failed: port=etcd from=127.0.0.1:\d+ .*signed by unknown authority`, j.log.String())
		assert.Regexp(t, `TLS handshake failed: port=api from=127.0.0.1:\d+ .*remote error: tls: `, j.log.String())
		_, metrics := j.get(admin, "/metrics", "")
		assert.Regexp(t, `leasehold_tls_handshake_failures_total\{port="api"\} [1-9]`, metrics)
		assert.Regexp(t, `leasehold_tls_handshake_failures_total\{port="etcd"\} [1-9]`, metrics)
	}, time.Minute, 50*time.Millisecond)
}

func TestClientsMayUseTLS12ByDefaultButPeersMayNot(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	j.start()
	j.awaitEtcd(upToTLS12(j.client("etcd-ca", "apiserver")))
	code, _ := j.get(upToTLS12(j.client("ca", "admin", auth.Masters)), "/metrics", "")
	assert.Equal(t, http.StatusOK, code)

	_, err := tls.Dial("tcp", j.address("peer-listen"), upToTLS12(j.client("peer-ca", "n1")))
	assert.ErrorContains(t, err, "protocol version not supported")

	for _, suite := range tls.InsecureCipherSuites() {
		weak := upToTLS12(j.client("", ""))
		weak.CipherSuites = []uint16{suite.ID}
		_, err = tls.Dial("tcp", j.address("listen"), weak)
		assert.ErrorContains(t, err, "handshake failure", suite.Name)
	}
}

func TestRejectedTLS12ClientIsLoggedWithTheFlag(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	j.TLSMinVersion = "VersionTLS13"
	j.start()
	for port, flag := range map[string]string{"api": "listen", "etcd": "etcd-listen"} {
		_, err := tls.Dial("tcp", j.address(flag), upToTLS12(j.client("", "")))
		require.ErrorContains(t, err, "protocol version not supported")
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			assert.Regexp(t, `TLS handshake failed: port=`+port+` .*--tls-min-version=VersionTLS12`, j.log.String())
		}, time.Minute, 10*time.Millisecond)
	}
	assert.Contains(t, versionHint("tls: client offered only unsupported versions: [302 301]"), "neither TLS 1.2 nor")
	assert.Empty(t, versionHint("remote error: tls: bad certificate"))
}

func upToTLS12(config *tls.Config) *tls.Config {
	config.MaxVersion = tls.VersionTLS12
	return config
}

func TestAFloodOfFailedHandshakesGetsFewLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log stopLog
		h := newHandshakeFailures(log.logger())
		h.record("etcd", "a", "EOF")
		for range 100 {
			h.record("api", "a", "tls: bad")
		}
		h.record("etcd", "a", "tls: bad")
		time.Sleep(handshakeLogInterval)
		h.record("api", "a", "tls: bad")
		assert.Equal(t, 3, strings.Count(log.String(), "TLS handshake failed"))
		assert.Contains(t, log.String(), "left-out=99")
		assert.NotContains(t, log.String(), "EOF", "a client that hangs up does not count")
	})
}
