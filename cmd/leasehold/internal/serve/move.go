package serve

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/dial"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// MoveConfig says how the node reaches the Kubernetes cluster's main etcd during a live move.
type MoveConfig struct {
	// Endpoints are the URLs of etcd's members. Empty: the node takes no part in a move.
	Endpoints []string
	// CACert has the authorities of etcd's certificates. Cert and Key are the node's client certificate.
	CACert, Cert, Key string
}

func (c *MoveConfig) register(flags *pflag.FlagSet) {
	settings.List(flags, &c.Endpoints, "move-etcd-endpoints",
		`client URLs of the etcd that kube-apiserver uses (the main etcd); "leasehold move" migrates the Leases from it`)
	flags.StringVar(&c.CACert, "move-etcd-cacert", "",
		"PEM file with the CAs that sign the certificates of --move-etcd-endpoints (default the system's CAs)")
	flags.StringVar(&c.Cert, "move-etcd-cert", "", "PEM file with the client certificate for --move-etcd-endpoints")
	flags.StringVar(&c.Key, "move-etcd-key", "", "PEM file with the private key for --move-etcd-cert")
}

func (c *MoveConfig) validate(port *EtcdConfig, found *faults) {
	if len(c.Endpoints) > 0 && port.Listen == "" {
		found.add("move-etcd-endpoints", "requires --etcd-listen")
	}
	for _, endpoint := range c.Endpoints {
		if _, ok := c.address(endpoint); !ok {
			found.add("move-etcd-endpoints", "%q is not of the form %shost:port; all endpoints must use the same scheme, https:// or http://", endpoint, c.scheme())
		}
	}
	for flag, path := range map[string]string{"move-etcd-cacert": c.CACert, "move-etcd-cert": c.Cert, "move-etcd-key": c.Key} {
		if path != "" && (len(c.Endpoints) == 0 || c.scheme() == "http://") {
			found.add(flag, "requires https:// in --move-etcd-endpoints")
		}
	}
	if (c.Cert == "") != (c.Key == "") {
		found.add("move-etcd-cert", "must be set together with --move-etcd-key")
	}
}

func (c *MoveConfig) scheme() string {
	if slices.ContainsFunc(c.Endpoints, func(url string) bool { return strings.HasPrefix(url, "http://") }) {
		return "http://"
	}
	return "https://"
}

func (c *MoveConfig) address(endpoint string) (_ resolver.Address, ok bool) {
	address, ok := strings.CutPrefix(strings.TrimSuffix(endpoint, "/"), c.scheme())
	host, port, err := net.SplitHostPort(address)
	return resolver.Address{Addr: address, ServerName: address}, ok && err == nil && host != "" && port != "" && !strings.Contains(port, "/")
}

// openMainEtcd returns the client of the main etcd, nil if there is none. It connects at the first call.
func openMainEtcd(config *Config, keeper *certfile.Keeper, components *componentStack) (*etcd.Main, error) {
	if len(config.Move.Endpoints) == 0 {
		return nil, nil
	}
	var connections [2]*grpc.ClientConn
	for i := range connections {
		connection, err := config.Move.dial(keeper)
		if err != nil {
			return nil, fmt.Errorf("--move-etcd-endpoints: %w", err)
		}
		connections[i] = connection
		components.add("connection to the main etcd", func() { _ = connection.Close() })
	}
	return etcd.NewMain(connections[0], connections[1], config.Etcd.Prefix), nil
}

// dial returns a connection that spreads its calls over the members that it reaches, as etcd's client does, but repeats none.
func (c *MoveConfig) dial(keeper *certfile.Keeper) (*grpc.ClientConn, error) {
	var members resolver.State
	for _, endpoint := range c.Endpoints {
		address, _ := c.address(endpoint)
		members.Addresses = append(members.Addresses, address)
	}
	names := manual.NewBuilderWithScheme("main-etcd")
	names.InitialState(members)
	secure := insecure.NewCredentials()
	if c.scheme() == "https://" {
		secure = reloadedTLS{credentials.NewTLS(nil), keeper.MainEtcd}
	}
	dialer := &dial.Dialer{Unverified: c.scheme() != "https://"}
	soon := backoff.DefaultConfig
	soon.BaseDelay, soon.MaxDelay = 100*time.Millisecond, time.Second // gRPC's own would keep Leases down for two minutes after etcd's return
	return grpc.NewClient("main-etcd:///etcd", grpc.WithResolvers(names), grpc.WithTransportCredentials(secure), grpc.WithNoProxy(),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return dialer.DialContext(ctx, "tcp", address)
		}),
		grpc.WithUnaryInterceptor(markUnsent),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"round_robin": {}}]}`),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: soon, MinConnectTimeout: 5 * time.Second}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second})) // gRPC's shortest interval
}

// markUnsent turns the error of a call that found no connection into cluster.ErrUnavailable, after which kube-apiserver repeats even a write.
func markUnsent(ctx context.Context, method string, request, response any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	var member peer.Peer // gRPC sets it once the call has a stream
	err := invoke(ctx, method, request, response, conn, append(options, grpc.Peer(&member))...)
	if status.Code(err) == codes.Unavailable && member.Addr == nil {
		return unsent(status.Convert(err).Message())
	}
	return err
}

// unsent is cluster.ErrUnavailable without its text, which blames Leasehold's quorum.
type unsent string

func (u unsent) Error() string { return string(u) }
func (u unsent) Unwrap() error { return cluster.ErrUnavailable }

// reloadedTLS makes each handshake with the certificates that are in use at that time.
type reloadedTLS struct {
	credentials.TransportCredentials
	config func() *tls.Config
}

func (r reloadedTLS) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return credentials.NewTLS(r.config()).ClientHandshake(ctx, authority, conn)
}

func (r reloadedTLS) Clone() credentials.TransportCredentials { return r }

// newMover returns the node's part in a move.
func newMover(node etcd.MoveNode, main *etcd.Main, config *Config, logger hclog.Logger) *etcd.Mover {
	return etcd.NewMover(etcd.MoveConfig{Node: node, Etcd: main, Keys: etcd.NewKeyspace(config.Etcd.Prefix), Quota: config.QuotaBytes, Logger: logger.Named("move")})
}
