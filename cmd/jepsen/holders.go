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
	flags.StringVar(&h.APIServer, "kube-apiserver", "", "for --workload holders: kube-apiserver binary to run between the clients and the cluster under test; needs --etcd")
	flags.StringVar(&h.Etcd, "etcd", "", "for --workload holders: path of the etcd binary that kube-apiserver needs; etcd stores Leases only with --lease-store etcd")
	flags.StringVar(&h.Store, "lease-store", "", "for --workload holders: where --kube-apiserver stores Leases; one of leasehold or etcd (default leasehold)")
	flags.StringVar(&h.HAProxy, "haproxy", "", "with --lease-store etcd: path of an HAProxy binary. HAProxy runs in front of the etcd members; if --hosts is set, it runs in front of the kube-apiservers instead")
	flags.StringVar(&h.DirectElectors, "direct-electors", "", "for --workload holders: path of bin/electors (from \"make electors\"); adds leader-election clients that connect directly to the nodes, using the Go package leaselock")
	flags.IntVar(&h.Hosts, "hosts", 0, "for --workload holders: also simulate this many kubelet-like hosts, each renewing a 40 s Lease over its own connection; the hosts and the servers run on separate CPUs")
	flags.BoolVar(&h.HostsWatch, "hosts-watch", true, "with --hosts: each host also watches its Lease")
	flags.IntVar(&h.EagerPercent, "ignore-retry-after", 50, "with --hosts: the percentage of hosts that ignore Retry-After")
	flags.IntVar(&h.PacketLoss, "packet-loss", 0, "for --workload holders: the percentage of packets that the leader-lossy and follower-lossy faults drop (default 10 to 30, chosen at random for each fault)")
	flags.Int64Var(&h.FloodBytes, "flood-bytes", 300_000_000, "for --workload holders: maximum bytes of Leases that the fault \"flood-creates\" writes; each node needs several times as much memory")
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
