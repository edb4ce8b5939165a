package serve

import (
	"crypto/tls"
	"crypto/x509"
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

func TestAFloodOfFailedHandshakesGetsFewLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log stopLog
		h := newHandshakes(log.logger())
		h.failed("etcd", "a", "EOF")
		for range 100 {
			h.failed("api", "a", "tls: bad")
		}
		h.failed("etcd", "a", "tls: bad")
		time.Sleep(handshakeLogEvery)
		h.failed("api", "a", "tls: bad")
		assert.Equal(t, 3, strings.Count(log.String(), "TLS handshake failed"))
		assert.Contains(t, log.String(), "left-out=99")
		assert.NotContains(t, log.String(), "EOF", "a client that hangs up does not count")
	})
}
