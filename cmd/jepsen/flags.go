package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/jepsen"
	"github.com/leasehold/leasehold/jepsen/testbed"
)

// runFlags are the flags of all commands that run clusters.
type runFlags struct {
	spec   jepsen.Spec
	remote jepsen.Remote
	token  string
	store  string
	ledger string
	keep   bool
	debug  bool
}

func (f *runFlags) add(c *cobra.Command) {
	s := &f.spec
	flags := c.Flags()
	flags.DurationVar(&s.Duration, "time-limit", time.Minute, "how long to inject faults while clients run; the recorded operations are checked afterwards")
	flags.DurationVar(&s.Interval, "interval", 5*time.Second, "how long a fault lasts on average")
	flags.Float64Var(&s.Overlap, "overlap", 2, "how many faults are active at once, on average")
	flags.StringVar(&s.Protocol, "protocol", "http", "how clients reach Leases: http (the Lease API) or etcd (Leasehold's etcd API, called as kube-apiserver calls it)")
	flags.IntVar(&s.Nodes, "nodes", 3, "size of the cluster")
	flags.Float64Var(&s.Rate, "rate", 500, "operations per second across all clients")
	flags.IntVar(&s.Clients, "clients", 30, "number of concurrent clients")
	flags.BoolVar(&s.ClientGoTiming, "client-go-timing", false, "run leader-election clients with client-go's default lease duration, renew deadline and retry period (15 s, 10 s, 2 s) instead of 9 s, 5 s, 1 s")
	flags.Uint64Var(&s.Seed, "seed", 1, "random seed for the faults and the clients' operations")
	flags.StringVar(&s.Mode, "mode", "auto", "how nodes are isolated: root (a network namespace and a disk image for each node), userns (network namespaces without root), proxy (loopback proxies; needs no privileges), auto (the first of these modes that works on this machine)")
	flags.StringVar(&s.Former, "former-bin", "", "older leasehold binary to start the nodes with; the fault \"upgrade\" switches them to --bin")
	flags.StringVar(&s.Binary, "bin", "", "leasehold binary to test (default: the one in the same directory as jepsen)")
	flags.StringArrayVar(&s.Flags, "serve-flag", nil, "extra flag for each node, such as --snapshot-bytes=1048576; may be repeated")
	flags.StringArrayVar(&s.Env, "env", nil, "extra NAME=VALUE in each node's environment; may be repeated")
	flags.DurationVar(&s.RoundTrip, "round-trip", 0, "round-trip latency between any two nodes, to simulate distant sites")
	flags.StringVar(&f.store, "out", "store", "results directory, with a subdirectory for each run")
	flags.StringVar(&f.ledger, "ledger", "", "append the result to this ledger.jsonl (the record of all runs), and regenerate the summary LEDGER.md next to it")
	flags.BoolVar(&f.keep, "keep-data", false, "keep the nodes' data directories even if the run passes")
	flags.BoolVar(&f.debug, "debug", false, "log what the harness does")
}

// addRemote adds the flags for a cluster that this program does not start.
func (f *runFlags) addRemote(c *cobra.Command) {
	flags := c.Flags()
	flags.StringSliceVar(&f.remote.URLs, "url", nil, "URLs of an existing cluster's nodes; jepsen then starts no cluster and injects no faults")
	flags.StringVar(&f.token, "token-file", "", "file with the bearer token for --url (default: the token in $JEPSEN_TOKEN)")
	flags.StringVar(&f.remote.CAFile, "ca-file", "", "PEM file with the CA certificates for verifying --url (default the system's CAs)")
	flags.BoolVar(&f.remote.Insecure, "insecure-skip-tls-verify", false, "do not verify the TLS certificates of the --url servers")
}

// complete reads the token, finds the binaries and makes their paths absolute. It returns an error for flags that exclude each other.
// server is the name of the default binary.
func (f *runFlags) complete(server string) (err error) {
	if err := checkLedger(f.ledger); err != nil {
		return err
	}
	if len(f.remote.URLs) > 0 {
		if f.remote.Token, err = f.readToken(); err != nil {
			return err
		}
		f.spec.Remote = &f.remote
		f.spec.Nodes = len(f.remote.URLs)
		if f.spec.Binary != "" || f.spec.Former != "" || f.ledger != "" {
			return errors.New("--bin, --former-bin and --ledger cannot be used with --url")
		}
		return nil
	}
	if f.spec.Binary == "" {
		if f.spec.Binary, err = beside(server); err != nil {
			return err
		}
	}
	if f.spec.Former != "" {
		if f.spec.Former, err = filepath.Abs(f.spec.Former); err != nil {
			return err
		}
	}
	f.spec.Binary, err = filepath.Abs(f.spec.Binary)
	return err
}

// readToken returns the bearer token for a cluster that this program does not start.
func (f *runFlags) readToken() (string, error) {
	if f.token == "" {
		return os.Getenv("JEPSEN_TOKEN"), nil
	}
	data, err := os.ReadFile(f.token)
	if err != nil {
		return "", fmt.Errorf("--token-file: %w", err)
	}
	return strings.TrimSpace(string(data)), nil
}

// beside finds a program in the directory of this one.
func beside(name string) (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	path := filepath.Join(filepath.Dir(self), name)
	if _, err := os.Stat(path); err != nil {
		return "", fmt.Errorf("no server binary: %w (run `make build`, or specify one with --bin)", err)
	}
	return path, nil
}

// options returns the options of a run, besides its spec.
func (f *runFlags) options(c *cobra.Command) jepsen.Options {
	o := jepsen.Options{Store: f.store, Out: c.OutOrStdout(), Live: isTerminal(os.Stdout), Keep: f.keep, Command: strings.Join(os.Args, " ")}
	if f.debug {
		o.Logger = hclog.New(&hclog.LoggerOptions{Name: "jepsen", Level: hclog.Debug, Output: os.Stderr})
	}
	return o
}

func isTerminal(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// enter runs the program again in namespaces of its own if the mode needs them, and exits with it. In that second run, and if no
// namespaces are needed, it returns.
func (f *runFlags) enter() error {
	if f.spec.Remote != nil {
		return nil
	}
	return testbed.Enter(testbed.Mode(f.spec.Mode))
}
