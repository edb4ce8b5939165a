package jepsen

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/leasehold/leasehold/jepsen/internal/fleet"
	"github.com/leasehold/leasehold/jepsen/nemesis"
	"github.com/leasehold/leasehold/jepsen/workload"
)

// FleetCommand is the command with which a run starts its own program again, for the hosts of a fleet. That command must call Fleet.
const FleetCommand = "fleet"

// Fleet runs the hosts for which a run has started this process.
func Fleet(ctx context.Context, in io.Reader, out io.Writer) error { return fleet.Serve(ctx, in, out) }

// direct reports whether the run has a fleet, and needs nothing of the harness's network. Forwarding a fleet's packets takes a quarter of a core.
func (s *Spec) direct() bool {
	kinds, _ := nemesis.SelectTurns(s.Nemesis...) // Validate has checked the names
	return s.Holders.Hosts > 0 && s.RoundTrip == 0 &&
		!slices.ContainsFunc(kinds, func(k nemesis.Kind) bool { return k.Family == nemesis.Partitioning || k.Family == nemesis.Packets })
}

// withFleet runs a fleet beside the electors, and adds it to their hooks.
func (r *run) withFleet(hooks *nemesis.Hooks, electors *workload.Holders) (func(context.Context) error, error) {
	bed, h := r.cluster.bed, r.spec.Holders
	ca, errCA := os.ReadFile(bed.CAFile())
	self, errSelf := os.Executable()
	if err := errors.Join(errCA, errSelf); err != nil {
		return nil, err
	}
	options := fleet.Options{URLs: bed.FrontURLs(), CA: ca, Nodes: r.cluster.nodes, Watch: h.HostsWatch, EagerPercent: h.EagerPercent}
	for i := range h.Hosts {
		name := fmt.Sprintf("host-%05d", i)
		certificate, key, err := bed.IssueUser(name)
		if err != nil {
			return nil, err
		}
		options.Hosts = append(options.Hosts, fleet.Identity{Name: name, Certificate: certificate, Key: key})
	}
	conn, err := bed.StartClient(FleetCommand, self, FleetCommand)
	if err != nil {
		return nil, err
	}
	hosts, err := fleet.Start(conn, options)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	r.progress.say("%d simulated hosts connect through %d proxies; %s", h.Hosts, len(options.URLs), bed.Pinning())

	hooks.LookEvery = time.Second // a status request hashes all Leases
	var failed error              // of Strike; the hooks are called one at a time
	hooks.Strike = func(fault string, nodes []string) {
		failed = errors.Join(failed, hosts.Strike(fault, nodes, len(nodes) > 1))
	}
	measured := false
	hooks.Settle = func(ctx context.Context) error {
		err := errors.Join(failed, hosts.Settle())
		r.Fleet = slices.Clone(hosts.Turns)
		settleElectors := electors.Recover // after the last fault it does not matter which nodes the clients use
		if err == nil && len(r.Fleet) < len(r.schedule.Entries) {
			err, settleElectors = hosts.Spread(), electors.Settle
		}
		if err != nil && ctx.Err() == nil {
			return err
		}
		if !measured {
			measured = true
			if usage := fleet.MeasureUsage(ctx, bed.ServerPIDs()); ctx.Err() == nil {
				r.progress.say("resource usage before the first fault: %s", usage)
			}
		}
		return settleElectors(ctx)
	}
	return func(ctx context.Context) error {
		err := electors.Run(ctx)
		return errors.Join(err, conn.Close())
	}, nil
}
