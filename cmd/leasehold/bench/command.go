package bench

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/trust"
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
		Use:   "bench --mode MODE (--kubeconfig FILE | --url URL ... --token TOKEN | --etcd-endpoints URLS)",
		Short: "Measure a server of the coordination API or of etcd's protocol, or an echo server as a baseline",
		Args:  cobra.NoArgs,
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
				return json.NewEncoder(cmd.OutOrStdout()).Encode(m)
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
	flags.StringVar(&spec.Mode, "mode", "renew", "one of "+strings.Join(Modes, ", "))
	flags.BoolVar(&spec.Protobuf, "protobuf", false, "protobuf instead of JSON")
	flags.IntVar(&spec.Workers, "workers", 64, "concurrent operations")
	flags.IntVar(&spec.Connections, "connections", 0, "connections that the workers share (default one each, up to 256; for etcd one an endpoint); HTTP/1.1 opens more as needed")
	flags.Float64Var(&spec.Rate, "rate", 0, "operations a second, started at fixed times (default: as fast as they end)")
	flags.DurationVar(&spec.Warmup, "warmup", time.Second, "time not measured at the start")
	flags.DurationVar(&spec.Duration, "duration", 10*time.Second, "time measured")
	flags.IntVar(&spec.Leases, "leases", 1000, "leases to renew, get, list or watch; at least one a worker")
	flags.IntVar(&spec.Watchers, "watchers", 100, "watches, in mode watch")
	flags.BoolVar(&spec.WatchByName, "watch-by-name", false, "each watch sees one lease instead of all")
	flags.StringVarP(&output, "output", "o", "table", "table or json")
	flags.StringVar(&server.kubeconfig, "kubeconfig", "", "kubeconfig whose contexts node-* are the nodes; without any, its current context")
	flags.StringArrayVar(&server.urls, "url", nil, "URL of a node; once for each node")
	flags.StringVar(&server.token, "token", "", "bearer token for --url")
	flags.StringVar(&server.caFile, "ca-file", "", "authority of the servers' certificates for --url, PEM")
	flags.BoolVar(&server.insecure, "insecure-skip-tls-verify", false, "trust any certificate")
	flags.IntSliceVar(&server.pids, "pids", nil, "the server's processes on this machine, for their CPU and resident memory (Linux)")
	addEtcdFlags(command, &server.etcd)
	command.AddCommand(suiteCommand(), echoServerCommand())
	return command
}

func suiteCommand() *cobra.Command {
	var suite Suite
	command := &cobra.Command{
		Use:   "suite",
		Short: "Measure rounds of every mode on a development cluster that it starts, and compare with echo, another binary or an etcd",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return suite.Run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	flags := command.Flags()
	flags.IntVar(&suite.Rounds, "rounds", 5, "rounds; the table shows medians")
	flags.DurationVar(&suite.Warmup, "warmup", time.Second, "time not measured at the start of each case")
	flags.DurationVar(&suite.Duration, "duration", 10*time.Second, "time measured for each case")
	flags.IntVar(&suite.BasePort, "base-port", 9443, "base port of the cluster")
	flags.BoolVar(&suite.Large, "large", false, "also renew among 100,000 leases and, with an etcd, list as many")
	flags.StringSliceVar(&suite.Rows, "rows", nil, "measure only these of "+strings.Join(caseKeys(), ", "))
	flags.StringVar(&suite.Against, "against", "", "another leasehold binary to measure in turn; its cluster's base port is 10 higher")
	flags.IntSliceVar(&suite.EtcdPIDs, "etcd-pids", nil, "etcd's processes on this machine, for their CPU and resident memory (Linux)")
	flags.StringVar(&suite.EtcdBinary, "etcd-binary", "", "etcd binary of which to start three members without TLS, 20 and 30 above the base port, and measure them in turn")
	addEtcdFlags(command, &suite.Etcd)
	return command
}

func addEtcdFlags(command *cobra.Command, etcd *Etcd) {
	flags := command.Flags()
	flags.StringSliceVar(&etcd.Endpoints, "etcd-endpoints", nil, "URLs of the members of an etcd, or of Leasehold's etcd ports")
	flags.StringVar(&etcd.CAFile, "etcd-cafile", "", "authority of the certificates of --etcd-endpoints, PEM")
	flags.StringVar(&etcd.CertFile, "etcd-certfile", "", "client certificate for --etcd-endpoints, PEM")
	flags.StringVar(&etcd.KeyFile, "etcd-keyfile", "", "key of --etcd-certfile, PEM")
	flags.StringVar(&etcd.Prefix, "etcd-prefix", registryPrefix, "prefix of the keys if the server refuses "+ownPrefix+", as Leasehold does")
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
	kubeconfig, token, caFile string
	urls                      []string
	insecure                  bool
	etcd                      Etcd
	pids                      []int
}

func (f serverFlags) target() (Target, error) {
	if f.kubeconfig != "" {
		if len(f.urls) > 0 {
			return Target{}, errors.New("--url and --kubeconfig exclude each other")
		}
		return targetIn(f.kubeconfig)
	}
	target := Target{URLs: f.urls, Token: f.token, TLS: &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: f.insecure}}
	if f.caFile != "" {
		authorities, err := trust.ReadAuthorities(f.caFile)
		if err != nil {
			return Target{}, fmt.Errorf("--ca-file: %w", err)
		}
		target.TLS.RootCAs = authorities.Pool()
	}
	return target, nil
}
