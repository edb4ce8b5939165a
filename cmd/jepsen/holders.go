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
	flags.StringVar(&h.APIServer, "kube-apiserver", "", "for --workload holders: path of a kube-apiserver binary to run between the electors and the nodes, which store its Leases; needs --etcd")
	flags.StringVar(&h.Etcd, "etcd", "", "for --workload holders: path of the etcd binary, for kube-apiserver's main etcd and for --lease-store etcd")
	flags.StringVar(&h.Store, "lease-store", "", "for --workload holders: the Lease store behind --kube-apiserver, leasehold or etcd (default leasehold)")
	flags.StringVar(&h.HAProxy, "haproxy", "", "for --workload holders with --lease-store etcd: path of an HAProxy binary to run between kube-apiserver and the etcd members or, with --hosts, between the clients and one kube-apiserver per node")
	flags.StringVar(&h.DirectElectors, "direct-electors", "", "for --workload holders: also run electors that use leaselock and no proxy, with this binary (make electors builds bin/electors)")
	flags.IntVar(&h.Hosts, "hosts", 0, "for --workload holders: also simulate this many hosts, each with its own certificate, connection and 40 s Lease; hosts and servers use separate CPUs")
	flags.BoolVar(&h.HostsWatch, "hosts-watch", true, "with --hosts: each host also watches its Lease")
	flags.IntVar(&h.EagerPercent, "ignore-retry-after", 50, "with --hosts: the percentage of hosts that ignore Retry-After")
	flags.IntVar(&h.PacketLoss, "packet-loss", 0, "for --workload holders: the percentage of packets that the leader-lossy and follower-lossy faults drop (default 10 to 30, chosen at random for each fault)")
	flags.Int64Var(&h.FloodBytes, "flood-bytes", 300_000_000, "for --workload holders: the maximum number of bytes that the flood-creates fault stores; each node needs several times as much memory")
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
		Short:  "Run the flooding client of a run",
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
		Short:  "Run the simulated hosts of a run",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			utilruntime.ErrorHandlers = nil // their rate limit would make all hosts wait for each other
			return jepsen.Fleet(cmd.Context(), cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}
}
