package proxy

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/internal/settings"
)

// Command returns the command proxy.
func Command() *cobra.Command {
	var (
		config           Config
		listen, caFile   string
		level, format    string
		observe          string
		nodes            nodeFile
		idleChecks       bool
		untilStdinCloses bool
		check            bool
	)
	command := &cobra.Command{
		Use:   "proxy (--kubeconfig FILE | --ca-file FILE --backends HOST:PORT,...)",
		Short: "Run a load balancer in front of the nodes",
		Long: `Run a TCP load balancer in front of the nodes of a cluster.

A Kubernetes client connects to a single URL. Point it at the load balancer,
which checks each node's /readyz, sends new connections to the ready nodes, and
closes the connections to a node that fails, so that clients reconnect in time
to keep their Leases.

TLS is passed through, so the nodes' certificates must include the name or
address that clients use for the load balancer. They already include 127.0.0.1,
for a proxy on the client's own machine: see "leasehold kubeconfig
--local-proxy". To add another name, pass --name to "leasehold init" or
"leasehold pki node".

The load balancer is configured only by flags. It does not read the LEASEHOLD_*
environment variables or the configuration file of "leasehold serve".`,
		Example: `  # Serve the clients on this host, at 127.0.0.1:7493
  leasehold proxy --kubeconfig scheduler.kubeconfig

  # Serve clients on other hosts too
  leasehold proxy --listen :7493 --ca-file pki/ca.crt \
    --backends host1:7443,host2:7443,host3:7443

  # Connect a kube-apiserver on this host to the nodes' etcd ports
  leasehold proxy --listen 127.0.0.1:7642 --ca-file pki/ca.crt \
    --backends host1:7443,host2:7443,host3:7443 --forward-port 7643`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var hangup <-chan os.Signal
			logger := hclog.NewNullLogger()
			if !check {
				hangup, logger = process.Hangups(), process.NewLogger(cmd.ErrOrStderr(), level, format)
				process.LogLibraries(logger.Named("library"))
			}
			if err := checkListen("--listen", listen); err != nil {
				return err
			}
			if observe != "" {
				if err := checkListen("--metrics-listen", observe); err != nil {
					return err
				}
			}
			if err := chooseBackends(&config, &nodes, caFile); err != nil {
				return err
			}
			if !idleChecks {
				config.idleAfter = idleAfter
			}
			most, err := process.MaxConnections(process.CarriedFiles)
			if err != nil {
				return err
			}
			config.MaxConnections = min(cmp.Or(config.MaxConnections, defaultMaxConnections), most)
			config.Logger = logger.Named("proxy")
			balancer, err := New(config)
			if err != nil || check {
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
			reload := process.OnHangup(hangup, func() { logAuthorities(caFile, logger) })
			if nodes.path != "" {
				reload = func(ctx context.Context) { nodes.follow(ctx, balancer, hangup) }
			}
			defer process.StopWithin(process.Background(ctx, reload), process.ReadGrace, "reload", logger)()
			logger.Info("load balancer started", "listen", listener.Addr().String(), "backends", config.Backends, "max_connections", config.MaxConnections)
			defer process.NotifySystemd(ctx, balancer.backends.progress, logger)()
			return balancer.Run(ctx, listener)
		},
	}
	flags := command.Flags()
	flags.StringVar(&listen, "listen", "127.0.0.1:7493", "host:port to listen on for clients")
	flags.StringVar(&nodes.path, "kubeconfig", "", "kubeconfig whose node-* contexts supply the backends and their CA. The file is reloaded when it changes. Its credentials are not used")
	flags.StringVar(&nodes.context, "context", "", "context in --kubeconfig that selects the cluster (default the current context)")
	flags.BoolVar(&idleChecks, "idle-checks", true, "run health checks even when no client is connected; if false, the checks stop about 10s after the last client disconnects, and resume when one connects")
	settings.List(flags, &config.Backends, "backends", "comma-separated host:port of each node's API (required without --kubeconfig)")
	settings.List(flags, &config.ForwardPorts, "forward-port", "forward connections to this port on the nodes, such as the etcd port, instead of the API port. Specify one port for all backends, or one per backend. Health checks still use the API port")
	flags.StringVar(&caFile, "ca-file", "", "PEM file with the CA of the nodes' serving certificates (required without --kubeconfig)")
	flags.IntVar(&config.MaxConnections, "max-connections", defaultMaxConnections, "maximum number of client connections; once it is reached, a new connection replaces an idle one or waits. Lowered automatically if the open file limit is too small")
	flags.DurationVar(&config.ElectionTimeout, "election-timeout", cluster.DefaultElectionTimeout, "set this to the nodes' --election-timeout; the proxy derives its own timeouts from it")
	flags.DurationVar(&config.Interval, "interval", 0, "interval between health checks of a node (default half of --election-timeout)")
	flags.DurationVar(&config.Timeout, "timeout", 0, "timeout for a health check or a connection attempt (default twice --election-timeout)")
	flags.StringVar(&observe, "metrics-listen", "", "host:port to serve /metrics, /livez and /readyz on, over plain HTTP without authentication (default none)")
	flags.StringVar(&level, "log-level", "info", "log level: trace, debug, info, warn or error")
	flags.StringVar(&format, "log-format", "text", "log format: text or json")
	flags.BoolVar(&check, "check", false, "validate the flags and the files that they name, without opening a port; exit with status 1 if they are invalid")
	process.AddStdinFlag(flags, &untilStdinCloses)
	return command
}

// chooseBackends completes config from --kubeconfig or --ca-file.
func chooseBackends(config *Config, nodes *nodeFile, caFile string) (err error) {
	switch {
	case nodes.path == "" && nodes.context != "":
		return errors.New("--context: requires --kubeconfig")
	case nodes.path == "" && caFile == "":
		return errors.New("--ca-file: is required; specify the CA certificate of the nodes, such as pki/ca.crt, or use --kubeconfig")
	case nodes.path == "":
		if config.TLS, err = trustIn(caFile); err != nil {
			return fmt.Errorf("--ca-file: %w", err)
		}
		return nil
	case caFile != "" || len(config.Backends) > 0:
		return errors.New("--kubeconfig: cannot be combined with --backends or --ca-file")
	case len(config.ForwardPorts) > 1:
		return errors.New("--forward-port: specify one port, not several: with --kubeconfig, the list of backends can change")
	}
	if err := nodes.configure(config); err != nil {
		return fmt.Errorf("--kubeconfig: %w", err)
	}
	return nil
}

// trustIn returns a function that returns the TLS configuration for a connection to a node. It reads the authorities from file each
// time, so that they can change without a restart. While the file is invalid, the last valid authorities stay in use.
func trustIn(file string) (func() *tls.Config, error) {
	authorities, err := certfile.ReadAuthorities(file)
	if err != nil {
		return nil, err
	}
	var current atomic.Pointer[certfile.Authorities]
	current.Store(authorities)
	return func() *tls.Config {
		if next, err := certfile.ReadAuthorities(file); err == nil {
			current.Store(next)
		}
		return &tls.Config{RootCAs: current.Load().Pool(), MinVersion: tls.VersionTLS12}
	}, nil
}

// logAuthorities logs at a SIGHUP whether the file is valid. It reloads nothing, because each new connection reads the file.
func logAuthorities(file string, logger hclog.Logger) {
	if _, err := certfile.ReadAuthorities(file); err != nil {
		logger.Error("failed to reload the CA file; still using the previous CA certificates", "flag", "--ca-file", "error", err)
		return
	}
	logger.Info("reloaded the CA file", "flag", "--ca-file", "file", file)
}
