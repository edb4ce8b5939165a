package bench

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// echoServerName is the hidden command that runs the echo server.
const echoServerName = "echo-server"

// Command returns the command leasehold bench.
func Command() *cobra.Command {
	var (
		spec   Spec
		server serverFlags
		output string
	)
	command := &cobra.Command{
		Use:   "bench (--kubeconfig FILE | --url URL | --etcd-endpoints URLS)",
		Short: "Benchmark a Leasehold cluster, kube-apiserver or etcd",
		Long: `Send load to a running server, and print its throughput, latency and CPU usage.
The benchmark writes Leases and can overload the server, so there is no default
kubeconfig.

The modes renew, create, get, list and watch use the Lease API at --kubeconfig
or --url. The modes etcd-renew and etcd-list use the etcd API at
--etcd-endpoints. The mode echo needs no server: it measures a built-in echo
server as a baseline.

To run all modes against a temporary local cluster, use "leasehold bench suite".`,
		Example: `  # Renew Leases in the development cluster as fast as possible
  leasehold bench --kubeconfig .leasehold/kubeconfig

  # Read 500 Leases per second from one node
  leasehold bench --kubeconfig admin.kubeconfig --context node-2 \
    --mode get --rate 500`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			target, err := server.target()
			if err != nil {
				return err
			}
			target = target.serving(cmd.Context(), cmd.ErrOrStderr())
			target.Etcd, target.PIDs = server.etcd, server.pids
			m, err := Measure(cmd.Context(), target, spec, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			if output == "json" {
				return printJSON(cmd.OutOrStdout(), m)
			}
			if m.Errors > 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "first of %d errors: %s\n", m.Errors, printable.Lines(m.FirstError))
			}
			if m.MemoryPeak > 0 {
				fmt.Fprintf(cmd.OutOrStdout(), "resident memory: %s before, %s at the peak\n", megabytes(float64(m.MemoryBefore)), megabytes(float64(m.MemoryPeak)))
			}
			return printTable(cmd.OutOrStdout(), []row{{name: spec.Mode, measured: m}}, nil)
		},
	}
	flags := command.Flags()
	flags.StringVar(&spec.Mode, "mode", "renew", "operation to benchmark: "+strings.Join(Modes, ", "))
	flags.BoolVar(&spec.Protobuf, "protobuf", false, "use protobuf instead of JSON")
	flags.IntVar(&spec.Workers, "workers", 64, "number of concurrent operations")
	flags.IntVar(&spec.Connections, "connections", 0, "number of connections that the workers share; with HTTP/1.1, more are opened as needed (default: one per worker, up to 256; in the etcd modes, one per endpoint)")
	flags.Float64Var(&spec.Rate, "rate", 0, "operations per second, started at fixed intervals (default unlimited)")
	flags.DurationVar(&spec.Warmup, "warmup", time.Second, "warm-up time before the measurement")
	flags.DurationVar(&spec.Duration, "duration", 10*time.Second, "duration of the measurement")
	flags.IntVar(&spec.Leases, "leases", 1000, "number of Leases to renew, get, list or watch; at least one per worker")
	flags.IntVar(&spec.Watchers, "watchers", 100, "number of watches for --mode watch")
	flags.BoolVar(&spec.WatchByName, "watch-by-name", false, "make each watch select a single Lease instead of all Leases")
	flags.StringVarP(&output, "output", "o", "table", "output format: table or json")
	flags.StringVar(&server.kubeconfig, "kubeconfig", "", "path to the kubeconfig file; requests go to all contexts named node-*, or to the current context if there are none")
	flags.StringVar(&server.context, "context", "", "benchmark only the server of this context in --kubeconfig")
	flags.StringArrayVar(&server.urls, "url", nil, "URL of a node; repeat for each node")
	flags.StringVar(&server.token, "token", "", "bearer token for --url")
	flags.StringVar(&server.caFile, "ca-file", "", "PEM file with the CA of the server certificates, for --url")
	flags.BoolVar(&server.insecure, "insecure-skip-tls-verify", false, "do not verify the server certificates, for --url")
	flags.IntSliceVar(&server.pids, "pids", nil, "PIDs of the server's processes on this machine, to measure their CPU and memory (Linux)")
	addEtcdFlags(command, &server.etcd)
	command.AddCommand(suiteCommand(), echoServerCommand())
	return command
}

func suiteCommand() *cobra.Command {
	var suite Suite
	command := &cobra.Command{
		Use:   "suite",
		Short: "Run all benchmarks against a temporary local cluster",
		Long: `Start a temporary cluster of three nodes, run each benchmark for several rounds,
and print the medians.

The results are compared with a built-in echo server, and optionally with
another leasehold binary or with etcd. To measure an existing server, use
"leasehold bench".`,
		Example: `  # Run a short version of the suite
  leasehold bench suite --rounds 1 --duration 2s

  # Compare renewals and lists with another release
  leasehold bench suite --against old/leasehold --rows renew,list`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return suite.Run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	flags := command.Flags()
	flags.IntVar(&suite.Rounds, "rounds", 5, "number of rounds; the table shows medians")
	flags.DurationVar(&suite.Warmup, "warmup", time.Second, "warm-up time before each benchmark")
	flags.DurationVar(&suite.Duration, "duration", 10*time.Second, "duration of each benchmark")
	flags.IntVar(&suite.BasePort, "base-port", 9443, "first port of the temporary cluster")
	flags.BoolVar(&suite.Large, "large", false, "also benchmark renewals with 100,000 Leases; when comparing with etcd, also benchmark lists of 100,000 Leases")
	flags.StringSliceVar(&suite.Rows, "rows", nil, "run only these benchmarks: "+strings.Join(caseKeys(), ", "))
	flags.StringVar(&suite.Against, "against", "", "another leasehold binary to compare with; its cluster's ports start at --base-port+10")
	flags.IntSliceVar(&suite.EtcdPIDs, "etcd-pids", nil, "PIDs of etcd's processes on this machine, to measure their CPU and memory (Linux)")
	flags.StringVar(&suite.EtcdBinary, "etcd-binary", "", "etcd binary to compare with; three members run without TLS, with client ports starting at --base-port+20 and peer ports at --base-port+30")
	addEtcdFlags(command, &suite.Etcd)
	return command
}

func addEtcdFlags(command *cobra.Command, etcd *Etcd) {
	flags := command.Flags()
	flags.StringSliceVar(&etcd.Endpoints, "etcd-endpoints", nil, "comma-separated URLs of etcd members or of Leasehold's etcd ports")
	flags.StringVar(&etcd.CAFile, "etcd-cafile", "", "PEM file with the CA of the --etcd-endpoints certificates")
	flags.StringVar(&etcd.CertFile, "etcd-certfile", "", "PEM client certificate for --etcd-endpoints")
	flags.StringVar(&etcd.KeyFile, "etcd-keyfile", "", "PEM private key for --etcd-certfile")
	flags.StringVar(&etcd.Prefix, "etcd-prefix", registryPrefix, "key prefix to use on Leasehold's etcd port, or on any server that rejects keys below "+ownPrefix)
}

func echoServerCommand() *cobra.Command {
	return &cobra.Command{
		Use:    echoServerName,
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return serveEcho(os.Stdin, os.Stdout)
		},
	}
}

// serverFlags say which server to measure.
type serverFlags struct {
	kubeconfig, context string
	token, caFile       string
	urls                []string
	insecure            bool
	etcd                Etcd
	pids                []int
}

func (f serverFlags) target() (Target, error) {
	if f.kubeconfig != "" {
		if len(f.urls) > 0 {
			return Target{}, errors.New("--url and --kubeconfig cannot be used together")
		}
		return targetIn(f.kubeconfig, f.context)
	}
	if f.context != "" {
		return Target{}, errors.New("--context requires --kubeconfig: bench has no default kubeconfig")
	}
	target := Target{URLs: f.urls, Token: f.token, TLS: &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: f.insecure}}
	if f.caFile != "" {
		authorities, err := certfile.ReadAuthorities(f.caFile)
		if err != nil {
			return Target{}, fmt.Errorf("--ca-file: %w", err)
		}
		target.TLS.RootCAs = authorities.Pool()
	}
	return target, nil
}
