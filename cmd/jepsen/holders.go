package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/leasehold/leasehold/jepsen"
)

// addHolders adds the flags of the workload holders.
func (f *runFlags) addHolders(c *cobra.Command) {
	h, flags := &f.spec.Holders, c.Flags()
	flags.StringVar(&h.APIServer, "kube-apiserver", "", "kube-apiserver binary to run between the clients and the cluster under test; requires --workload holders and --etcd")
	flags.StringVar(&h.Etcd, "etcd", "", "etcd binary to run as kube-apiserver's main storage; --lease-store decides whether it also stores Leases. Only for --workload holders")
	flags.StringVar(&h.Store, "lease-store", "", "where --kube-apiserver stores Leases: \"leasehold\" or \"etcd\". Only for --workload holders (default leasehold)")
	flags.StringVar(&h.HAProxy, "haproxy", "", "HAProxy binary to run in front of the etcd members. With --hosts, it runs in front of the kube-apiservers instead. Only for --lease-store etcd")
	flags.StringVar(&h.DirectElectors, "direct-electors", "", "path of bin/electors, which \"make electors\" builds. It runs extra leader-election clients that connect directly to the nodes with the Go package leaselock. Only for --workload holders")
	flags.IntVar(&h.Hosts, "hosts", 0, "number of kubelet-like hosts to simulate, each renewing a 40 s Lease over its own connection. They run on different CPUs than the servers. Only for --workload holders")
	flags.BoolVar(&h.HostsWatch, "hosts-watch", true, "with --hosts: each host also watches its Lease")
	flags.IntVar(&h.EagerPercent, "ignore-retry-after", 50, "percentage of the simulated --hosts that ignore the Retry-After header")
	flags.IntVar(&h.PacketLoss, "packet-loss", 0, "percentage of packets that the leader-lossy and follower-lossy faults drop. Only for --workload holders (default 10 to 30, chosen at random for each fault)")
	flags.Int64Var(&h.FloodBytes, "flood-bytes", 300_000_000, "maximum total size, in bytes, of the Leases that the fault \"flood-creates\" writes. Each node needs several times this size in memory. Only for --workload holders")
}

// completeHolders sets the defaults of the workload holders, and finds its programs.
func (f *runFlags) completeHolders(c *cobra.Command) (err error) {
	s := &f.spec
	if s.Holders.Hosts == 0 {
		s.Holders.HostsWatch, s.Holders.EagerPercent = false, 0
	}
	if !slices.Contains(s.Workloads, jepsen.HoldersWorkload) {
		s.Holders.FloodBytes = 0
		return nil
	}
	if !c.Flags().Changed("interval") {
		s.Interval = 20 * time.Second
	}
	if !c.Flags().Changed("time-limit") && len(s.Nemesis) > 0 {
		s.Duration = time.Second // the first pass is always whole
	}
	for flag, path := range map[string]*string{"--kube-apiserver": &s.Holders.APIServer, "--etcd": &s.Holders.Etcd, "--haproxy": &s.Holders.HAProxy,
		"--direct-electors": &s.Holders.DirectElectors} {
		if *path == "" {
			continue
		}
		if *path, err = exec.LookPath(*path); err == nil {
			*path, err = filepath.Abs(*path)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", flag, err)
		}
	}
	return nil
}

func floodCommand() *cobra.Command {
	return &cobra.Command{
		Use:    jepsen.FloodCommand,
		Short:  "Run the client that overloads the cluster in flood-* faults (internal to \"jepsen run\")",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			summary, err := jepsen.Flood(cmd.Context())
			if err == nil {
				fmt.Fprintln(cmd.OutOrStdout(), summary)
			}
			return err
		},
	}
}

func fleetCommand() *cobra.Command {
	return &cobra.Command{
		Use:    jepsen.FleetCommand,
		Short:  "Run the hosts that --hosts simulates (internal to \"jepsen run\")",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			utilruntime.ErrorHandlers = nil // their rate limit would make all hosts wait for each other
			return jepsen.Fleet(cmd.Context(), cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}
}
