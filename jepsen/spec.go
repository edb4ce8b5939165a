package jepsen

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/jepsen/nemesis"
	"github.com/leasehold/leasehold/jepsen/report"
)

// Spec holds all that determines a run. The run's folder has it as run.json, so that the run can be repeated.
type Spec struct {
	Workloads []string `json:"workloads"`
	// Protocol is how clients reach Leases: "http" or "etcd". Empty means "http".
	Protocol string `json:"protocol,omitempty"`
	// Nemesis lists kinds or families of faults. Each kind is a stream of its own.
	Nemesis []string `json:"nemesis"`
	// Pairs lists kinds that start together, each pair as "kind+kind".
	Pairs []string `json:"pairs,omitempty"`
	// Duration is how long clients work under faults. Healing and the last reads come after it.
	Duration time.Duration `json:"duration"`
	// Calm is how long clients work before the first fault.
	Calm time.Duration `json:"calm,omitempty"`
	// Recovery is how long clients go on once all faults are over. 0 means 5 s.
	Recovery time.Duration `json:"recovery,omitempty"`
	// Ending bounds the wait for a cluster to recover at the end: once for the clients, and once until all nodes have caught up. 0 means
	// the defaults.
	Ending time.Duration `json:"ending,omitempty"`
	// Interval is how long a fault lasts on average.
	Interval time.Duration `json:"interval"`
	// Overlap is how many faults are active at the same time, on average.
	Overlap float64 `json:"overlap,omitempty"`
	Nodes   int     `json:"nodes"`
	Rate    float64 `json:"rate"`    // operations a second over all clients
	Clients int     `json:"clients"` // at work at once
	// ClientGoTiming makes electors use client-go's own timing instead of a faster one.
	ClientGoTiming bool   `json:"clientGoTiming,omitempty"`
	Seed           uint64 `json:"seed"`
	Mode           string `json:"mode"` // auto, root, userns or proxy
	// Binary is the path of the server. Flags and Env are added for each node.
	Binary string `json:"binary,omitempty"`
	// Former is the path of an earlier version, which all nodes run first.
	Former string   `json:"former,omitempty"`
	Flags  []string `json:"flags,omitempty"`
	Env    []string `json:"env,omitempty"`
	// RoundTrip is added between any two nodes, as between distant sites.
	RoundTrip time.Duration `json:"roundTrip,omitempty"`
	// Holders describes the set-up of the workload of that name.
	Holders Holders `json:"holders,omitzero"`
	// Remote is a cluster that the harness did not start. Its nodes get no faults.
	Remote *Remote `json:"remote,omitempty"`
	// Only, if not nil, holds the indexes of the schedule's entries that are used. Others are skipped.
	Only []int `json:"only"`
}

const protocolEtcd = "etcd"

// Remote says how to reach a cluster that the harness did not start.
type Remote struct {
	URLs     []string `json:"urls"`
	Token    string   `json:"-"`
	CAFile   string   `json:"caFile,omitempty"`
	Insecure bool     `json:"insecure,omitempty"`
}

// Validate returns everything that is wrong with the spec.
func (s *Spec) Validate() error {
	var problems []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			problems = append(problems, fmt.Errorf(format, args...))
		}
	}
	require(len(s.Workloads) > 0, "--workload is required; valid workloads: %s", strings.Join(Workloads(), ", "))
	for _, name := range s.Workloads {
		require(name == HoldersWorkload || slices.Contains(Workloads(), name), "--workload: unknown workload %q; valid workloads: %s, %s", name,
			strings.Join(Workloads(), ", "), HoldersWorkload)
	}
	for _, name := range s.Nemesis {
		_, err := nemesis.Select(name)
		_, errInTurns := nemesis.SelectTurns(name)
		switch {
		case err != nil && errInTurns != nil:
			require(false, "--nemesis: unknown fault %q; run `jepsen kinds` to list the faults", name)
		case s.holds():
			require(errInTurns == nil, "--nemesis: %q cannot be used with --workload holders; run `jepsen kinds` to list the supported faults", name)
		default:
			require(err == nil, "--nemesis: %q needs --workload holders", name)
		}
	}
	for _, pair := range s.Pairs {
		require(isPair(pair), "--pair must be two fault kinds as kind+kind, not %q; run `jepsen kinds` to list them", pair)
	}
	require(s.Duration >= time.Second, "--time-limit must be at least 1s, not %v", s.Duration)
	require(s.Nodes >= 1 && s.Nodes <= 9, "--nodes must be between 1 and 9, not %d", s.Nodes)
	require(s.Rate > 0, "--rate must be positive, not %v", s.Rate)
	require(s.Clients > 0 && s.Clients <= 1000, "--clients must be between 1 and 1000, not %d", s.Clients)
	require(slices.Contains([]string{"auto", "root", "userns", "proxy"}, s.Mode), "--mode must be auto, root, userns or proxy, not %q", s.Mode)
	require((s.Remote == nil) != (s.Binary == ""), "exactly one of --bin and --url is required")
	require(s.Remote == nil || len(s.Faults()) == 0, "--nemesis and --pair cannot be used with --url: the harness injects faults only into clusters that it starts")
	require(slices.Contains([]string{"", "http", protocolEtcd}, s.Protocol), "--protocol must be http or etcd, not %q", s.Protocol)
	require(s.Remote == nil || s.Protocol != protocolEtcd, "--protocol etcd cannot be used with --url")
	require(s.RoundTrip >= 0 && s.RoundTrip <= 2*time.Second, "--round-trip must be between 0 and 2s, not %v", s.RoundTrip)
	require(s.Remote == nil || s.RoundTrip == 0, "--round-trip cannot be used with --url")
	require(s.Remote == nil || !s.locks(), "--workload lock cannot be used with --url")
	s.validateHolders(require)
	return errors.Join(problems...)
}

func isPair(pair string) bool {
	a, b, _ := strings.Cut(pair, "+")
	names := []string{a, b}
	for _, k := range nemesis.Kinds() {
		names = slices.DeleteFunc(names, func(name string) bool { return name == k.Name })
	}
	return len(names) == 0
}

// Faults returns the single faults and the pairs.
func (s *Spec) Faults() []string { return slices.Concat(s.Nemesis, s.Pairs) }

// Work names the workloads for reports and the ledger, with the protocol unless that is HTTP.
func (s *Spec) Work() string {
	names := strings.Join(s.Workloads, ",")
	switch {
	case s.Protocol == protocolEtcd:
		return names + " via etcd"
	case s.Holders.Hosts > 0:
		return fmt.Sprintf("%s with %d hosts", names, s.Holders.Hosts)
	case s.Holders.HAProxy != "":
		return names + " via kube-apiserver and HAProxy in etcd"
	case s.Holders.Store == storeEtcd:
		return names + " via kube-apiserver in etcd"
	case s.Holders.APIServer != "":
		return names + " via kube-apiserver"
	}
	return names
}

// title returns the part of the folder's name that follows the time.
func (s *Spec) title() string {
	faults := strings.Join(s.Faults(), "-")
	if faults == "" {
		faults = "calm"
	}
	if len(faults) > 60 {
		faults = fmt.Sprintf("%d-kinds", len(s.Faults()))
	}
	return fmt.Sprintf("%s-%s-%d", strings.Join(s.Workloads, "-"), faults, s.Seed)
}

// ReadSpec reads the spec in a run's folder.
func ReadSpec(dir string) (Spec, error) {
	return report.ReadJSON[Spec](os.DirFS(dir), specFile)
}
