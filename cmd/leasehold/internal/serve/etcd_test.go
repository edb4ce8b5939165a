package serve

import (
	"crypto/tls"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/httpapi/auth"
)

// callEtcd reads a key on a new connection.
func (j *joined) callEtcd(client *tls.Config) codes.Code {
	conn, err := grpc.NewClient(j.address("etcd-listen"), grpc.WithTransportCredentials(credentials.NewTLS(client)))
	require.NoError(j.t, err)
	defer conn.Close()
	_, err = pb.NewKVClient(conn).Range(j.t.Context(), &pb.RangeRequest{Key: []byte("/registry/leases/a/b")})
	return status.Code(err)
}

func (j *joined) awaitEtcd(client *tls.Config) {
	require.Eventually(j.t, func() bool { return j.callEtcd(client) == codes.OK }, time.Minute, 100*time.Millisecond)
}

func TestEtcdPortAdmitsOnlyListedNamesOfItsAuthority(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	j.start()
	j.awaitEtcd(j.client("etcd-ca", "apiserver"))
	for _, authority := range []string{"", "ca", "peer-ca", "proxy-ca"} {
		assert.Equal(t, codes.Unavailable, j.callEtcd(j.client(authority, "apiserver")), "authority %q", authority)
	}
	assert.Equal(t, codes.PermissionDenied, j.callEtcd(j.client("etcd-ca", "healthcheck", auth.Masters)))

	code, _ := j.get(j.client("etcd-ca", "apiserver", auth.Masters), "/metrics", "")
	assert.Equal(t, 401, code, "a client of the etcd port is no user of the API")
	_, metrics := j.get(j.client("ca", "admin", auth.Masters), "/metrics", "")
	assert.Contains(t, metrics, `leasehold_etcd_requests_total{code="PermissionDenied",method="Range"} 1`)
	for _, name := range []string{"etcd", "etcd-client-ca", "requestheader-client-ca"} {
		assert.Contains(t, metrics, `leasehold_certificate_days_left{certificate="`+name+`"}`)
	}
}

func TestEtcdAuthorityChangesWithoutARestart(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	j.start()
	former := j.client("etcd-ca", "apiserver")
	j.newAuthority("etcd-ca")
	j.awaitEtcd(j.client("etcd-ca", "apiserver"))
	assert.Equal(t, codes.Unavailable, j.callEtcd(former))
}

func TestEtcdFlagsComeAllOrNone(t *testing.T) {
	config := alone(t)
	config.Etcd.Listen = "127.0.0.1:0"
	for _, flag := range []string{"cert-file", "key-file", "client-ca-file", "client-names"} {
		assert.ErrorContains(t, config.Validate(), "--etcd-"+flag+": is required with --etcd-listen")
	}
	config.Etcd = EtcdConfig{CertFile: "file"}
	assert.ErrorContains(t, config.Validate(), "--etcd-cert-file: requires --etcd-listen")
}
