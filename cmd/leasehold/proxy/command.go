package proxy

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/setting"
	"github.com/leasehold/leasehold/cmd/leasehold/trust"
)

// Command returns the command proxy.
func Command() *cobra.Command {
	var (
		config           Config
		listen, caFile   string
		level, format    string
		observe          string
		untilStdinCloses bool
	)
	command := &cobra.Command{
		Use:   "proxy --listen HOST:PORT --ca-file FILE --backends HOST:PORT,...",
		Short: "Balance connections over the API ports or the etcd ports of the nodes that are ready",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			hangup := process.Hangups()
			logger := process.NewLogger(cmd.ErrOrStderr(), level, format)
			process.LogLibraries(logger.Named("library"))
			if caFile == "" {
				return errors.New("--ca-file: is required")
			}
			var err error
			if config.TLS, err = trustIn(caFile); err != nil {
				return fmt.Errorf("--ca-file: %w", err)
			}
			most, err := process.MaxConnections(process.CarriedFiles)
			if err != nil {
				return err
			}
			config.MaxConnections = min(cmp.Or(config.MaxConnections, defaultMaxConnections), most)
			config.Logger = logger.Named("proxy")
			balancer, err := New(config)
			if err != nil {
				return err
			}
			listener, err := net.Listen("tcp", listen)
			if err != nil {
				return fmt.Errorf("--listen: %w", err)
			}
			stopObserving, err := serveHealth(observe, balancer, logger.Named("health"))
			if err != nil {
				return errors.Join(err, listener.Close())
			}
			defer stopObserving()
			ctx := cmd.Context()
			if untilStdinCloses {
				ctx = process.UntilClosed(ctx, os.Stdin)
			}
			defer process.Background(ctx, process.OnHangup(hangup, func() { logAuthorities(caFile, logger) }))()
			logger.Info("balancing", "listen", listener.Addr().String(), "backends", config.Backends, "max_connections", config.MaxConnections)
			defer process.NotifySystemd(ctx, balancer.backends.progress, logger)()
			return balancer.Run(ctx, listener)
		},
	}
	flags := command.Flags()
	flags.StringVar(&listen, "listen", "127.0.0.1:7493", "host:port to accept connections on")
	setting.List(flags, &config.Backends, "backends", "host:port of each node's API, ...")
	setting.List(flags, &config.ForwardPorts, "forward-port", "port of the nodes that gets the connections, such as the etcd port: one for all backends, or one for each (default that of --backends, which are checked either way)")
	flags.StringVar(&caFile, "ca-file", "", "authority of the nodes' serving certificates, PEM")
	flags.IntVar(&config.MaxConnections, "max-connections", defaultMaxConnections, "maximum of concurrent connections, lowered to fit the limit on open files; a further connection replaces a silent one, or waits")
	flags.DurationVar(&config.ElectionTimeout, "election-timeout", cluster.DefaultElectionTimeout, "the nodes' --election-timeout, from which the balancer derives its times")
	flags.DurationVar(&config.Interval, "interval", 0, "time between two checks of a node's /readyz (default half of --election-timeout)")
	flags.DurationVar(&config.Timeout, "timeout", 0, "timeout of a health check or of an attempt to connect (default twice --election-timeout)")
	flags.StringVar(&observe, "metrics-listen", "", "host:port for /metrics, /livez and /readyz, plain HTTP without authentication (default none)")
	flags.StringVar(&level, "log-level", "info", "trace, debug, info, warn or error")
	flags.StringVar(&format, "log-format", "text", "text or json")
	process.AddStdinFlag(flags, &untilStdinCloses)
	return command
}

// trustIn returns a function that returns the TLS configuration for a connection to a node. It reads the authorities from file each
// time, so that they can change without a restart. While the file is invalid, the last valid authorities stay in use.
func trustIn(file string) (func() *tls.Config, error) {
	authorities, err := trust.ReadAuthorities(file)
	if err != nil {
		return nil, err
	}
	var current atomic.Pointer[trust.Authorities]
	current.Store(authorities)
	return func() *tls.Config {
		if next, err := trust.ReadAuthorities(file); err == nil {
			current.Store(next)
		}
		return &tls.Config{RootCAs: current.Load().Pool(), MinVersion: tls.VersionTLS12}
	}, nil
}

// logAuthorities logs at a SIGHUP whether the file is valid. It reloads nothing, because each new connection reads the file.
func logAuthorities(file string, logger hclog.Logger) {
	if _, err := trust.ReadAuthorities(file); err != nil {
		logger.Error("authorities cannot be used; those read before stay in use", "flag", "--ca-file", "error", err)
		return
	}
	logger.Info("authorities are in use; the file is valid", "flag", "--ca-file", "file", file)
}
