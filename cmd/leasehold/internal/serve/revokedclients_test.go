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
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/fields"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/leasehold/leasehold/cmd/internal/revocation"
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

// responseLog sends each response to a channel.
type responseLog struct {
	http.RoundTripper
	to chan *http.Response
}

func (l responseLog) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := l.RoundTripper.RoundTrip(r)
	if err == nil {
		l.to <- response
	}
	return response, err
}

func TestAnInformerResumesWithItsRenewedCertificateWithoutAList(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	j.RevocationFile, j.PreferHTTP2 = j.write("revoked", []byte(revocation.Header)), true
	j.start()
	j.awaitEtcd(j.client("etcd-ca", "apiserver"))
	lost := j.client("ca", "alice", auth.Masters)
	onDisk, renew := renewable(lost)
	responses := make(chan *http.Response, 100)
	for _, http2 := range []bool{false, true} {
		transport := responseLog{&http.Transport{TLSClientConfig: onDisk.Clone(), ForceAttemptHTTP2: http2}, responses}
		client := coreclient.NewForConfigOrDie(&rest.Config{Host: "https://" + j.address("listen"), Transport: transport}).RESTClient()
		source := cache.NewListWatchFromClient(client, "namespaces", "", fields.Everything())
		go cache.NewReflector(source, &corev1.Namespace{}, cache.NewStore(cache.MetaNamespaceKeyFunc), 0).RunWithContext(t.Context())
		require.Equal(t, "true", (<-responses).Request.URL.Query().Get("sendInitialEvents"))
		require.NoError(t, client.Get().AbsPath("/apis").Do(t.Context()).Error()) // leaves an idle HTTP/1.1 connection
		require.Equal(t, http2, (<-responses).ProtoMajor == 2)
	}
	renew(j.client("ca", "alice", auth.Masters))
	j.write("revoked", []byte(clientFingerprint(lost)+"\n"))
	for range 2 {
		select {
		case next := <-responses:
			assert.Equal(t, 200, next.StatusCode)
			assert.Contains(t, next.Request.URL.RawQuery, "watch=true")
			assert.NotContains(t, next.Request.URL.RawQuery, "sendInitialEvents")
		case <-time.After(time.Minute):
			t.Fatal("the watch is still open")
		}
	}
}
