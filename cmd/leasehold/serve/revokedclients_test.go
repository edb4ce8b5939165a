package serve

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/revocation"
	"github.com/leasehold/leasehold/httpapi/auth"
)

// renewable returns a client that sends the certificate of first until renew is called, like one that reads a file for each handshake.
func renewable(first *tls.Config) (client *tls.Config, renew func(*tls.Config)) {
	var current atomic.Pointer[tls.Config]
	current.Store(first)
	client = first.Clone()
	client.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &current.Load().Certificates[0], nil
	}
	return client, current.Store
}

func clientFingerprint(client *tls.Config) string {
	return revocation.Fingerprint(client.Certificates[0].Leaf)
}

func TestRevocationAppliesToOpenConnectionsOfAllClients(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	j.RevocationFile, j.Audit.Path = j.write("revoked", []byte(revocation.Header)), j.path("audit.log")
	j.start()
	lost, apiserver := j.client("ca", "alice\n", auth.Masters), j.client("etcd-ca", "apiserver")
	j.awaitEtcd(apiserver)

	connect := func(client *tls.Config) (get func() int) {
		transport := &http.Transport{TLSClientConfig: client}
		t.Cleanup(transport.CloseIdleConnections)
		get = func() int {
			r, _ := http.NewRequest("GET", "https://"+j.address("listen")+"/apis", nil)
			r.Header.Set("X-Remote-User", "bob")
			response, err := transport.RoundTrip(r)
			require.NoError(t, err)
			defer response.Body.Close()
			_, _ = io.Copy(io.Discard, response.Body)
			return response.StatusCode
		}
		require.Equal(t, 200, get())
		return get
	}
	user, namesake, proxy := connect(lost), connect(j.client("ca", "alice\n")), connect(j.client("proxy-ca", "proxy"))
	onDisk, renew := renewable(apiserver)
	storage, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + j.address("etcd-listen")}, TLS: onDisk})
	require.NoError(t, err)
	defer storage.Close()
	_, err = storage.Get(t.Context(), "/registry/leases/a/b")
	require.NoError(t, err)

	renew(j.client("etcd-ca", "apiserver"))
	j.write("revoked", []byte(clientFingerprint(lost)+"\nuser proxy\n"+clientFingerprint(apiserver)+"\n"))
	require.Eventually(t, func() bool { return j.callEtcd(apiserver) == codes.Unavailable }, time.Minute, 100*time.Millisecond)
	assert.Equal(t, []int{401, 401, 200}, []int{user(), proxy(), namesake()})
	_, err = storage.Get(t.Context(), "/registry/leases/a/b")
	assert.NoError(t, err, "etcd's client retries with the renewed certificate")
	assert.Contains(t, j.log.String(), "closing a connection whose client certificate is no longer valid")
	assert.Contains(t, j.log.String(), "rejected a revoked client certificate")

	_, metrics := j.get(j.client("ca", "admin", auth.Masters), "/metrics", "")
	assert.Contains(t, metrics, `authentication_attempts{result="revoked"} 2`)
	assert.Eventually(t, func() bool {
		events, _ := os.ReadFile(j.Audit.Path)
		return strings.Contains(string(events), `"leasehold/rejected-certificate-fingerprint":"`+clientFingerprint(lost)+
			`","leasehold/rejected-certificate-subject":"CN=alice\\n,O=system:masters"`)
	}, 20*time.Second, 50*time.Millisecond)
}

func TestARevokedNodeIsNoClientOfASharedCA(t *testing.T) {
	j := newJoined(t)
	j.RevocationFile = j.write("revoked", []byte("node n9\n"))
	chain := []*x509.Certificate{j.client("ca", "n9").Certificates[0].Leaf}
	for _, j.SharedCA = range []bool{false, true} {
		keeper, err := openTrust(j.Config, hclog.NewNullLogger())
		require.NoError(t, err)
		assert.Equal(t, j.SharedCA, keeper.ClientRevocations().Check(chain) != nil)
	}
}
