package serve

import (
	"context"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

func TestFlagsOfTheStaticPodThatCannotWorkAreNamed(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"--shared-ca: requires the same path":        func(c *Config) { c.SharedCA = true },
		"--promote-at: must not be negative, got -1": func(c *Config) { c.PromoteAt = -1 },
		"--bootstrap-marker-file: requires --join":   func(c *Config) { c.BootstrapMarker = filepath.Join(t.TempDir(), "marker") },
		"must be outside --data-dir":                 func(c *Config) { c.BootstrapMarker = filepath.Join(c.DataDir, "marker") },
		"create or mount it":                         func(c *Config) { c.BootstrapMarker = filepath.Join(t.TempDir(), "unmounted", "marker") },
	} {
		config := alone(t)
		change(&config)
		assert.ErrorContains(t, config.Validate(), want)
	}
}

func TestASharedCAMakesAdministratorsAndAllowsOnlyItsOwnOverlaps(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	j.ClientCAFile, j.Etcd.ClientCAFile = j.PeerCAFile, j.PeerCAFile
	_, err := openTrust(j.Config, j.log.logger())
	assert.ErrorContains(t, err, "a user could authenticate as a node")

	j.SharedCA = true
	withProxies := j.Config
	withProxies.RequestHeader.ClientCAFile = j.PeerCAFile
	_, err = openTrust(withProxies, j.log.logger())
	assert.ErrorContains(t, err, "a front proxy could authenticate as a node")

	j.start()
	code, _ := j.get(j.client("peer-ca", "healthcheck"), admin.StatusPath, "")
	assert.Equal(t, 200, code)
	code, _ = j.get(j.client("ca", "stranger"), admin.StatusPath, "")
	assert.Equal(t, 401, code)
}

// usedEtcd has more keys than a response holds, and counts the reads.
type usedEtcd struct {
	pb.UnimplementedKVServer
	reads atomic.Int32
}

func (e *usedEtcd) Range(context.Context, *pb.RangeRequest) (*pb.RangeResponse, error) {
	e.reads.Add(1)
	return &pb.RangeResponse{More: true}, nil
}

func TestTheEtcdPortLooksAtTheMainEtcdBeforeKubeAPIServerIsConnected(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	main, used := grpc.NewServer(), &usedEtcd{}
	pb.RegisterKVServer(main, used)
	go func() { _ = main.Serve(listener) }()
	defer main.Stop()
	j := newJoined(t)
	j.Move.Endpoints = []string{"http://" + listener.Addr().String()}
	j.start()

	assert.Equal(t, codes.PermissionDenied, j.callEtcd(j.client("etcd-ca", "healthcheck")))
	assert.Zero(t, used.reads.Load(), "only kube-apiserver can make a cluster count as new")
	conn, err := grpc.NewClient(j.address("etcd-listen"), grpc.WithTransportCredentials(credentials.NewTLS(j.client("etcd-ca", "apiserver"))))
	require.NoError(t, err)
	defer conn.Close()
	for state := conn.GetState(); state != connectivity.Ready; state = conn.GetState() {
		conn.Connect()
		conn.WaitForStateChange(t.Context(), state)
	}
	assert.NotZero(t, used.reads.Load())
}
