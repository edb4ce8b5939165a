package serve

import (
	"context"
	"crypto/tls"
	"net"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/httpapi/auth"
)

func TestMoveFlagsThatCannotWorkAreNamed(t *testing.T) {
	for fault, move := range map[string]MoveConfig{
		`"host1:2379" is not of the form https://host:port`:    {Endpoints: []string{"host1:2379"}},
		`"https://host1" is not of the form https://host:port`: {Endpoints: []string{"https://host1"}},
		"all endpoints must use the same scheme":               {Endpoints: []string{"https://a:1", "http://b:1"}},
		"--move-etcd-cacert: requires":                         {Endpoints: []string{"http://a:1"}, CACert: "file"},
		"must be set together with --move-etcd-key":            {Endpoints: []string{"https://a:1"}, Cert: "file"},
		"endpoints: requires --etcd-list":                      {Endpoints: []string{"https://a:1/"}},
	} {
		config := alone(t)
		config.Move = move
		assert.ErrorContains(t, config.Validate(), fault)
	}
}

// lostAnswers is an etcd that fails each transaction after it has arrived.
type lostAnswers struct{ pb.UnimplementedKVServer }

func (lostAnswers) Txn(context.Context, *pb.TxnRequest) (*pb.TxnResponse, error) {
	return nil, status.Error(codes.Unavailable, "etcdserver: request timed out")
}

func TestOnlyACallThatNeverLeftForTheMainEtcdMayBeRepeated(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	pair, _, err := certfile.ReadPair(j.TLSCertFile, j.TLSKeyFile)
	require.NoError(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	main := grpc.NewServer(grpc.Creds(credentials.NewTLS(&tls.Config{Certificates: []tls.Certificate{*pair}, ClientAuth: tls.RequireAnyClientCert,
		MaxVersion: tls.VersionTLS12}))) // as etcd 3.5.7
	pb.RegisterKVServer(main, lostAnswers{})
	go func() { _ = main.Serve(listener) }()
	defer main.Stop()
	call := func(authorities string) error {
		j.Move = MoveConfig{Endpoints: []string{"https://" + listener.Addr().String()}, CACert: j.path(authorities), Cert: j.TLSCertFile, Key: j.TLSKeyFile}
		keeper, err := openTrust(j.Config, j.log.logger())
		require.NoError(t, err)
		conn, err := j.Move.dial(keeper)
		require.NoError(t, err)
		defer conn.Close()
		_, err = pb.NewKVClient(conn).Txn(t.Context(), &pb.TxnRequest{})
		return err
	}
	arrived := call("ca.crt")
	assert.ErrorContains(t, arrived, "request timed out")
	assert.NotErrorIs(t, arrived, cluster.ErrUnavailable)
	unsent := call("etcd-ca.crt")
	assert.ErrorContains(t, unsent, "unknown authority")
	assert.ErrorIs(t, unsent, cluster.ErrUnavailable)

	j.start()
	code, body := j.get(j.client("ca", "admin", auth.Masters), "/metrics", "")
	assert.Equal(t, 200, code)
	assert.Contains(t, body, `leasehold_certificate_days_left{certificate="move-etcd"}`)
	assert.Contains(t, body, `leasehold_move_phase{phase="Own"} 1`)
}
