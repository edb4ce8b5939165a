package serve

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// EtcdConfig configures the etcd port, on which kube-apiserver stores its Leases using the etcd protocol.
type EtcdConfig struct {
	// Listen is a host:port. If it is empty, the etcd port is disabled.
	Listen string
	// CertFile and KeyFile are the port's serving certificate.
	CertFile, KeyFile string
	// A client needs a certificate signed by a CA in ClientCAFile, with one of ClientNames as its common name.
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
	settings.List(flags, &c.ClientNames, "etcd-client-names",
		"common names of the client certificates allowed on the etcd port; each can read and write all Leases")
	flags.StringVar(&c.Prefix, "etcd-prefix", etcd.DefaultPrefix, "key prefix on the etcd port; must match kube-apiserver's --etcd-prefix")
}

func (c *EtcdConfig) validate(errs *faults) {
	open := c.Listen != ""
	if open {
		errs.address("etcd-listen", c.Listen)
	}
	for flag, given := range map[string]bool{
		"etcd-cert-file": c.CertFile != "", "etcd-key-file": c.KeyFile != "",
		"etcd-client-ca-file": c.ClientCAFile != "", "etcd-client-names": len(c.ClientNames) > 0,
	} {
		switch {
		case open && !given:
			errs.add(flag, "is required with --etcd-listen")
		case given && !open:
			errs.add(flag, "requires --etcd-listen")
		}
	}
	if slices.Contains(c.ClientNames, "") {
		errs.add("etcd-client-names", "must not contain an empty name")
	}
}

// serveEtcd serves the etcd protocol until shutdown is called; calling it twice is safe. If listener is nil, the returned server is nil. If
// the listener fails, one error is sent to serveErrors. Closing draining asks the clients to reconnect. node must not be a drainableStore,
// because requests must keep succeeding until shutdown.
func serveEtcd(listener net.Listener, node etcd.Node, mainEtcd *etcd.Main, mover *etcd.Mover, draining <-chan struct{}, certificates *certfile.Keeper, handshakes *handshakeFailures, rejections *rejectionTracker, tracer trace.Tracer, config Config, serveErrors chan<- error, logger hclog.Logger) (_ *etcd.Server, shutdown func()) {
	if listener == nil {
		return nil, func() {}
	}
	handshakeFailed := func(from net.Addr, err error) {
		handshakes.recordEtcdFailure(from, err)
		rejections.etcdHandshakeFailed(err, certificates.EtcdAuthorities())
	}
	server := etcd.New(etcd.Config{
		TLS: certificates.Etcd(), ClientNames: config.Etcd.ClientNames, Prefix: config.Etcd.Prefix, MaxInFlight: config.MaxInFlight, Tracer: tracer,
		ElectionTimeout: config.ElectionTimeout, Leaving: draining, HandshakeFailed: handshakeFailed, Main: mainEtcd, Logger: logger.Named("etcd"),
		Connecting: mover.Adopt, Authorities: certificates.EtcdAuthorities, Revocations: certificates.ClientRevocations, Unlisted: rejections.etcdClientNotAllowed,
	}, node)
	mover.WatchCaches = server.WatchCaches
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		if err := server.Serve(listener); err != nil {
			serveErrors <- fmt.Errorf("--etcd-listen: %w", err)
		}
	}()
	logger.Info("etcd port is open", "address", listener.Addr().String(), "clients", config.Etcd.ClientNames)
	return server, func() {
		ctx, cancel := context.WithTimeout(context.Background(), config.ShutdownGrace)
		defer cancel()
		server.Shutdown(ctx)
		<-stopped
	}
}
