package serve

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasehold/leasehold/cmd/leasehold/setting"
	"github.com/leasehold/leasehold/cmd/leasehold/trust"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// EtcdConfig describes the port on which a kube-apiserver stores its Leases by etcd's protocol.
type EtcdConfig struct {
	// Listen is a host:port. Empty: the port is closed.
	Listen string
	// CertFile and KeyFile are the port's serving certificate.
	CertFile, KeyFile string
	// A client needs a certificate of an authority in ClientCAFile, with one of ClientNames as its common name.
	ClientCAFile string
	ClientNames  []string
	// Prefix is kube-apiserver's --etcd-prefix.
	Prefix string
}

func (c *EtcdConfig) register(flags *pflag.FlagSet) {
	flags.StringVar(&c.Listen, "etcd-listen", "",
		"host:port on which to serve Leases over the etcd protocol, for kube-apiserver's --etcd-servers-overrides (default disabled)")
	flags.StringVar(&c.CertFile, "etcd-cert-file", "",
		"PEM file with the serving certificate of the etcd port, signed by a CA in kube-apiserver's --etcd-cafile")
	flags.StringVar(&c.KeyFile, "etcd-key-file", "", "PEM file with the private key for --etcd-cert-file")
	flags.StringVar(&c.ClientCAFile, "etcd-client-ca-file", "", "PEM file with the CAs that sign client certificates for the etcd port")
	setting.List(flags, &c.ClientNames, "etcd-client-names",
		"common names of the client certificates allowed on the etcd port; each can read and write all Leases")
	flags.StringVar(&c.Prefix, "etcd-prefix", etcd.DefaultPrefix, "key prefix on the etcd port; must match kube-apiserver's --etcd-prefix")
}

func (c *EtcdConfig) validate(found *faults) {
	open := c.Listen != ""
	if open {
		found.address("etcd-listen", c.Listen)
	}
	for flag, given := range map[string]bool{
		"etcd-cert-file": c.CertFile != "", "etcd-key-file": c.KeyFile != "",
		"etcd-client-ca-file": c.ClientCAFile != "", "etcd-client-names": len(c.ClientNames) > 0,
	} {
		switch {
		case open && !given:
			found.add(flag, "is required with --etcd-listen")
		case given && !open:
			found.add(flag, "requires --etcd-listen")
		}
	}
	if slices.Contains(c.ClientNames, "") {
		found.add("etcd-client-names", "must not contain an empty name")
	}
}

// serveEtcd serves etcd's protocol until shutdown, which may be called twice. It returns no server if listener is nil. If the port fails,
// it sends one error to failed.
//
// It takes the node and not the leavingStore: calls must succeed until shutdown. When leaving is closed, the clients reconnect.
func serveEtcd(listener net.Listener, node etcd.Node, main *etcd.Main, mover *etcd.Mover, leaving <-chan struct{}, keeper *trust.Keeper, handshakes *handshakeFailures, rejected *rejectionTracker, tracer trace.Tracer, config Config, failed chan<- error, logger hclog.Logger) (_ *etcd.Server, shutdown func()) {
	if listener == nil {
		return nil, func() {}
	}
	handshakeFailed := func(from net.Addr, err error) {
		handshakes.recordEtcd(from, err)
		rejected.etcdHandshakeFailed(err, keeper.EtcdAuthorities())
	}
	server := etcd.New(etcd.Config{
		TLS: keeper.Etcd(), ClientNames: config.Etcd.ClientNames, Prefix: config.Etcd.Prefix, MaxInFlight: config.MaxInFlight, Tracer: tracer,
		ElectionTimeout: config.ElectionTimeout, Leaving: leaving, HandshakeFailed: handshakeFailed, Main: main, Logger: logger.Named("etcd"),
		Connecting: mover.Adopt, Authorities: keeper.EtcdAuthorities, Revocations: keeper.ClientRevocations, Unlisted: rejected.etcdClientNotAllowed,
	}, node)
	mover.WatchCaches = server.WatchCaches
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := server.Serve(listener); err != nil {
			failed <- fmt.Errorf("--etcd-listen: %w", err)
		}
	}()
	logger.Info("etcd port is open", "address", listener.Addr().String(), "clients", config.Etcd.ClientNames)
	return server, func() {
		ctx, cancel := context.WithTimeout(context.Background(), config.ShutdownGrace)
		defer cancel()
		server.Shutdown(ctx)
		<-ended
	}
}
