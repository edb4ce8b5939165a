package serve

import (
	"context"
	"fmt"
	"net"

	"github.com/hashicorp/go-hclog"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasehold/leasehold/cmd/leasehold/trust"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// serveEtcd serves etcd's protocol until shutdown, which may be called twice. It returns no server if listener is nil. If the port fails,
// it sends one error to failed.
//
// It takes the node and not the leavingStore: calls must succeed until shutdown. When leaving is closed, the clients reconnect.
func serveEtcd(listener net.Listener, node etcd.Node, main *etcd.Main, leaving <-chan struct{}, keeper *trust.Keeper, handshakes *handshakes, tracer trace.Tracer, config Config, failed chan<- error, logger hclog.Logger) (_ *etcd.Server, shutdown func()) {
	if listener == nil {
		return nil, func() {}
	}
	server := etcd.New(etcd.Config{
		TLS: keeper.Etcd(), ClientNames: config.Etcd.ClientNames, Prefix: config.Etcd.Prefix, MaxInFlight: config.MaxInFlight, Tracer: tracer,
		ElectionTimeout: config.ElectionTimeout, Leaving: leaving, HandshakeFailed: handshakes.ofEtcd, Main: main, Logger: logger.Named("etcd"),
	}, node)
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
