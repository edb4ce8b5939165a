package jepsen

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/internal/flood"
	"github.com/leasehold/leasehold/jepsen/nemesis"
	"github.com/leasehold/leasehold/jepsen/testbed"
	"github.com/leasehold/leasehold/jepsen/workload"
)

// HoldersWorkload names the workload whose electors must keep their Leases. It runs alone, under the faults of nemesis.Turns.
const HoldersWorkload = "holders"

// shortestTurn is longer than a fault needs to depose an elector with client-go's default timing: its retry period plus its renew deadline.
const shortestTurn = 14 * time.Second

// The values of Holders.Store.
const storeLeasehold, storeEtcd = "leasehold", "etcd"

// Holders describes the set-up of the workload holders. With the zero value the electors use the server's proxy.
type Holders struct {
	// APIServer is the path of a kube-apiserver that the electors use, and Etcd that of its main etcd.
	APIServer string `json:"apiServer,omitempty"`
	Etcd      string `json:"etcd,omitempty"`
	// Store is where kube-apiserver keeps its Leases: "leasehold" or "etcd". Empty means "leasehold".
	Store string `json:"store,omitempty"`
	// FloodBytes bounds the Leases that the fault flood-creates tries to create.
	FloodBytes int64 `json:"floodBytes,omitempty"`
	// PacketLoss is the percentage of packets that a lossy node loses. With 0 each fault draws its own.
	PacketLoss int `json:"packetLoss,omitempty"`
	// HAProxy is the path of an HAProxy between kube-apiserver and the members of etcd. With Hosts, each member has its own
	// kube-apiserver, and HAProxy is in front of those.
	HAProxy string `json:"haproxy,omitempty"`
	// Hosts is the size of a fleet that runs beside the electors. With HostsWatch each host also watches its Lease. EagerPercent of the hosts
	// ignore Retry-After.
	Hosts        int  `json:"hosts,omitempty"`
	HostsWatch   bool `json:"hostsWatch,omitempty"`
	EagerPercent int  `json:"eagerPercent,omitempty"`
	// DirectElectors is the path of the program whose electors use leaselock and no proxy, or "".
	DirectElectors string `json:"directElectors,omitempty"`
}

// balanced reports whether the clients' connections are spread over the nodes.
func (h Holders) balanced() bool { return h.APIServer == "" || h.Hosts > 0 }

func (s *Spec) holds() bool { return slices.Contains(s.Workloads, HoldersWorkload) }

func (s *Spec) validateHolders(require func(ok bool, format string, args ...any)) {
	h := s.Holders
	if !s.holds() {
		require(h.APIServer+h.Etcd+h.Store == "" && h.PacketLoss == 0, "--kube-apiserver, --etcd, --lease-store and --packet-loss need --workload holders")
		require(h.HAProxy == "" && h.Hosts == 0, "--haproxy and --hosts need --workload holders")
		require(h.DirectElectors == "", "--direct-electors needs --workload holders")
		return
	}
	require(len(s.Workloads) == 1, "--workload holders cannot be combined with other workloads")
	require(s.Remote == nil && s.Former == "" && len(s.Pairs) == 0 && s.Protocol != protocolEtcd,
		"--workload holders cannot be used with --url, --former-bin, --pair or --protocol etcd")
	require(s.Interval >= shortestTurn, "--interval %v is too short for --workload holders: a fault must last at least %v to put a Lease at risk", s.Interval, shortestTurn)
	require(slices.Contains([]string{"", storeLeasehold, storeEtcd}, h.Store), "--lease-store must be leasehold or etcd, not %q", h.Store)
	require((h.APIServer == "") == (h.Etcd == ""), "--kube-apiserver and --etcd must be used together")
	require(h.Store != storeEtcd || h.APIServer != "", "--lease-store etcd needs --kube-apiserver")
	require(h.HAProxy == "" || h.Store == storeEtcd, "--haproxy needs --lease-store etcd")
	require(h.Hosts >= 0 && h.Hosts <= 100_000, "--hosts must be between 0 and 100,000, not %d", h.Hosts)
	require(h.Hosts == 0 || h.APIServer == "" || h.HAProxy != "", "--hosts with --kube-apiserver needs --lease-store etcd and --haproxy")
	require(h.DirectElectors == "" || h.APIServer == "" && h.Hosts == 0, "--direct-electors cannot be used with --kube-apiserver or --hosts")
	require(h.Hosts == 0 || len(s.Nemesis) > 0, "--hosts needs --nemesis")
	require(h.EagerPercent >= 0 && h.EagerPercent <= 100, "--ignore-retry-after must be between 0 and 100, not %d", h.EagerPercent)
	require(h.PacketLoss >= 0 && h.PacketLoss <= 100, "--packet-loss must be between 0 and 100, not %d", h.PacketLoss)
	require(h.FloodBytes >= 0 && h.FloodBytes <= 1e11, "--flood-bytes must be between 0 and 100 GB, not %d", h.FloodBytes)
}

// front returns what stands between the run's clients and its nodes, or nil.
func (s *Spec) front() *testbed.Front {
	if !s.holds() {
		return nil
	}
	h := s.Holders
	kinds, _ := nemesis.SelectTurns(s.Nemesis...) // Validate has checked the names
	return &testbed.Front{APIServer: h.APIServer, Etcd: h.Etcd, EtcdNodes: h.Store == storeEtcd, HAProxy: h.HAProxy, Hosts: h.Hosts,
		Names: slices.ContainsFunc(kinds, func(k nemesis.Kind) bool { return slices.Contains(k.Needs, nemesis.CanFailDNS) })}
}

// diskBytes returns the size of a node's disk, or 0 for the usual one. Floods need room for the log, and for several snapshots.
func (s *Spec) diskBytes() int64 {
	if !s.holds() {
		return 0
	}
	return 3<<30 + 6*s.Holders.FloodBytes
}

// holders prepares the workload holders, and adds its hooks.
func (r *run) holders(hooks *nemesis.Hooks) (work func(context.Context) error, err error) {
	bed := r.cluster.bed
	r.progress.say("%d leader-election clients (electors) connect %s", workload.HolderCount(r.spec.Nodes), bed.Route())
	holders := workload.NewHolders(workload.HoldersOptions{URL: bed.FrontURL(), CAFile: bed.CAFile(), Token: bed.TokenOf(testbed.Holder),
		Recorder: r.recorder, Nodes: r.cluster.nodes, Balanced: r.spec.Holders.balanced(), Imbalance: r.spec.Holders.Hosts / 30})
	hooks.Settle, hooks.Flood, hooks.SilenceDNS = holders.Settle, r.flood, bed.SilenceNameServer
	if r.spec.Holders.Hosts > 0 {
		return r.withFleet(hooks, holders)
	}
	if r.spec.Holders.DirectElectors != "" {
		return r.withDirect(holders)
	}
	return holders.Run, nil
}

// withDirect runs the program of --direct-electors beside the other electors.
func (r *run) withDirect(holders *workload.Holders) (func(context.Context) error, error) {
	bed := r.cluster.bed
	kubeconfigs, err := holders.AddDirect(filepath.Dir(bed.CAFile()), bed.DirectURL)
	if err != nil {
		return nil, err
	}
	r.progress.say("%d more leader-election clients connect directly to the nodes, without a proxy. A separate group of clients uses leaselock.Lead to compete for Leases", len(kubeconfigs))
	return func(ctx context.Context) error {
		group, ctx := errgroup.WithContext(ctx)
		output, err := bed.StreamClient(ctx, "electors", append([]string{r.spec.Holders.DirectElectors}, kubeconfigs...)...)
		if err != nil {
			return err
		}
		defer output.Close()
		group.Go(func() error { return holders.Run(ctx) })
		group.Go(func() error { return holders.RecordDirect(ctx, output) })
		return group.Wait()
	}, nil
}

// FloodCommand is the command with which a run starts its own program again, for a flood. That command must call Flood.
const FloodCommand = "flood"

// floodVariable holds the flood's options.
const floodVariable = "JEPSEN_FLOOD"

func (r *run) flood(ctx context.Context, kind string, length time.Duration) (string, error) {
	bed := r.cluster.bed
	options, err := json.Marshal(flood.Options{URL: bed.FrontURL(), CAFile: bed.CAFile(), Token: bed.TokenOf(testbed.Flooder), Kind: kind, For: length,
		Bytes: r.spec.Holders.FloodBytes})
	if err != nil {
		return "", err
	}
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	return bed.RunClient(ctx, FloodCommand, []string{floodVariable + "=" + string(options)}, self, FloodCommand)
}

// Flood runs the flood for which a run has started this process, and returns a summary of one line.
func Flood(ctx context.Context) (string, error) {
	var options flood.Options
	if err := json.Unmarshal([]byte(os.Getenv(floodVariable)), &options); err != nil {
		return "", fmt.Errorf("this command is for internal use by `jepsen run`: invalid %s: %w", floodVariable, err)
	}
	return flood.Run(ctx, options)
}

// holdersOptions returns the checker's options for a run of the workload holders.
func (s *Spec) holdersOptions(f facts) check.HoldersOptions {
	o := check.HoldersOptions{Electors: workload.HolderCount(s.Nodes), Nodes: f.Nodes, Kinds: f.Kinds, Balanced: s.Holders.balanced()}
	if s.Holders.DirectElectors != "" {
		o.Electors, o.Contenders = o.Electors+workload.DirectHolderCount(s.Nodes), true
	}
	for _, overload := range f.Overloads {
		if overload.Stall > 0 {
			o.Stalls = append(o.Stalls, check.Stall{End: overload.At, Length: overload.Stall})
		}
	}
	return o
}
