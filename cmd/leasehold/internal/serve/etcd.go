package serve

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/spf13/pflag"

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

// serveEtcd opens the etcd port if it is configured. It also starts the migration of Leases from and to kube-apiserver's etcd, which
// "leasehold move" controls.
func (s *service) serveEtcd(ctx context.Context) error {
	mainEtcd, err := openMainEtcd(&s.config, s.certificates, s.components)
	if err != nil {
		return err
	}
	mover := newMover(s.node, mainEtcd, &s.config, s.logger)
	s.stopEtcd = func() {}
	if s.ports.etcd != nil {
		server := s.newEtcdServer(mainEtcd, mover)
		mover.WatchCaches = server.WatchCaches
		s.stopEtcd = s.runEtcdServer(server)
		s.collect(server, mover)
	}
	s.components.add("etcd server", s.stopEtcd)
	s.status.mover.Store(mover)
	s.startOnLeader(ctx, "move", mover)
	return nil
}

// newEtcdServer returns the server of the etcd port. It bypasses s.store, because its requests must keep succeeding until it stops.
// While the store drains, it only asks its clients to reconnect.
func (s *service) newEtcdServer(mainEtcd *etcd.Main, mover *etcd.Mover) *etcd.Server {
	handshakeFailed := func(from net.Addr, err error) {
		s.handshakeErrors.recordEtcdFailure(from, err)
		s.access.rejections.etcdHandshakeFailed(err, s.certificates.EtcdAuthorities())
	}
	return etcd.New(etcd.Config{
		TLS:             s.certificates.Etcd(),
		ClientNames:     s.config.Etcd.ClientNames,
		Prefix:          s.config.Etcd.Prefix,
		MaxInFlight:     s.config.MaxInFlight,
		Tracer:          s.tracer,
		ElectionTimeout: s.config.ElectionTimeout,
		Leaving:         s.store.draining,
		HandshakeFailed: handshakeFailed,
		Main:            mainEtcd,
		Logger:          s.logger.Named("etcd"),
		Connecting:      mover.Adopt,
		Authorities:     s.certificates.EtcdAuthorities,
		Revocations:     s.certificates.ClientRevocations,
		Unlisted:        s.access.rejections.etcdClientNotAllowed,
	}, s.gate)
}

// runEtcdServer serves until shutdown is called; calling it twice is safe. If the listener fails, one error is sent to s.serveErrors.
func (s *service) runEtcdServer(server *etcd.Server) (shutdown func()) {
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		if err := server.Serve(s.ports.etcd); err != nil {
			s.serveErrors <- fmt.Errorf("--etcd-listen: %w", err)
		}
	}()
	s.logger.Info("etcd port is open", "address", s.ports.etcd.Addr().String(), "clients", s.config.Etcd.ClientNames)
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), s.config.ShutdownGrace)
		defer cancel()
		server.Shutdown(ctx)
		<-stopped
	}
}
