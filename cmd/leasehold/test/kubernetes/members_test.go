package kubernetes

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/rest"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// etcdMembers is a main etcd of three members that serve TLS and require kube-apiserver's certificate.
type etcdMembers struct {
	*clientv3.Client
	plain   bool // clients use no TLS
	program string
	members []*process
	port    int
	// The files are those of leasehold dev, and exist once it has started.
	ca, clientCA, server, client string
}

// The offsets from a member's client port to its other ports.
const memberPeerOffset, memberMetricsOffset = 10, 20

func newEtcdMembers(t *testing.T, l *leasehold) *etcdMembers {
	return &etcdMembers{
		program: "etcd", port: devtest.Ports(t),
		ca: l.path("ca.crt"), clientCA: l.path("kube-apiserver", "etcd-client-ca.crt"),
		server: l.path("kube-apiserver", "apiserver"), client: l.path("kube-apiserver", "etcd-client"),
	}
}

func (e *etcdMembers) start(t *testing.T, flags ...string) {
	clients, peers, metrics := e.clientURLs(), e.urls("http", memberPeerOffset), e.urls("http", memberMetricsOffset)
	if slices.Contains(flags, "--peer-auto-tls") {
		peers = e.urls("https", memberPeerOffset)
	}
	progress := "--watch-progress-notify-interval=5s"
	if e.program == "old-etcd" {
		progress = "--experimental-watch-progress-notify-interval=5s"
	}
	for i := range clients {
		e.members = append(e.members, start(t, e.program, append(flags, "--name", fmt.Sprint("m", i), "--data-dir", t.TempDir(),
			"--listen-client-urls", clients[i], "--advertise-client-urls", clients[i], "--listen-metrics-urls", metrics[i],
			"--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", peers[i],
			"--initial-cluster", "m0="+peers[0]+",m1="+peers[1]+",m2="+peers[2],
			"--cert-file", e.server+".crt", "--key-file", e.server+".key", "--client-cert-auth", "--trusted-ca-file", e.clientCA,
			progress, // as kubeadm sets it
		)...))
	}
	for _, member := range e.members {
		member.awaitOutput(t, "ready to serve client requests")
	}
	secure, err := rest.TLSConfigFor(&rest.Config{TLSClientConfig: rest.TLSClientConfig{CAFile: e.ca, CertFile: e.client + ".crt", KeyFile: e.client + ".key"}})
	require.NoError(t, err)
	e.Client, err = clientv3.New(clientv3.Config{Endpoints: clients, TLS: secure, Logger: zap.NewNop()})
	require.NoError(t, err)
	t.Cleanup(func() { e.Close() })
}

func (e *etcdMembers) clientURLs() []string {
	if e.plain {
		return e.urls("http", 0) // etcd and its client then ignore their certificates
	}
	return e.urls("https", 0)
}

func (e *etcdMembers) endpoints() string { return strings.Join(e.clientURLs(), ",") }

// clientFlags returns the flags with which leasehold reaches the members, each name after a prefix.
func (e *etcdMembers) clientFlags(prefix string) []string {
	return []string{prefix + "endpoints", e.endpoints(), prefix + "cacert", e.ca, prefix + "cert", e.client + ".crt", prefix + "key", e.client + ".key"}
}

// fill stores Leases that nobody renews in the namespace default. They are as large as a kubelet's.
func (e *etcdMembers) fill(t *testing.T, leases int) {
	const perTransaction = 125
	var puts []clientv3.Op
	for i := range leases {
		lease := newLease(fmt.Sprint("idle-", i))
		lease.SetGroupVersionKind(coordinationv1.SchemeGroupVersion.WithKind("Lease"))
		lease.Namespace, lease.UID, lease.CreationTimestamp = metav1.NamespaceDefault, uuid.NewUUID(), metav1.Now()
		lease.Annotations = map[string]string{"padding": strings.Repeat("x", 300)}
		value, err := runtime.Encode(protobuf.NewSerializer(nil, nil), lease)
		require.NoError(t, err)
		puts = append(puts, clientv3.OpPut("/registry/leases/default/"+lease.Name, string(value)))
	}
	for part := range slices.Chunk(puts, perTransaction) {
		_, err := e.Txn(t.Context()).Then(part...).Commit()
		require.NoError(t, err)
	}
}

func (e *etcdMembers) signal(t *testing.T, signal syscall.Signal) {
	for _, member := range e.members {
		require.NoError(t, member.cmd.Process.Signal(signal))
	}
}

func (e *etcdMembers) urls(scheme string, offset int) (urls []string) {
	for i := range 3 {
		urls = append(urls, scheme+"://"+loopback(e.port+offset+i))
	}
	return urls
}
