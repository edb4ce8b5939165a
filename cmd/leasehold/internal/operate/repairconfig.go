package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/process"
)

// runWithConfig first looks for a cluster that has replaced the node's own, and therefore has no member to remove.
func (r *repairing) runWithConfig(cmd *cobra.Command) error {
	ctx, load := cmd.Context(), stoppedNode
	if r.check {
		load = configuredNode
	}
	node, err := load(cmd, r.config)
	if err != nil {
		return err
	}
	r.dir, r.id, node.Join = node.Dir, node.ID, append(node.Join, r.join...)
	r.configured = slices.AppendSeq(slices.Clone(node.Join), maps.Values(node.Initial))
	_, err = os.Stat(r.dir)
	missing := errors.Is(err, os.ErrNotExist)
	if missing && !r.dataLost {
		return fmt.Errorf("the data directory %s does not exist. Check that its volume is mounted. If the data is really lost, add --data-is-lost", r.dir)
	}
	if missing && r.check {
		if r.standIn, err = os.MkdirTemp("", "leasehold-check-"); err != nil {
			return err
		}
		defer os.RemoveAll(r.standIn)
	}
	defer giveBack(process.Borrow(r.dir), cmd)
	if running, _ := cluster.InUse(r.dir); r.check && r.abandon {
		return r.checkAlone(ctx, node, running)
	} else if r.check && running {
		return r.checkRunning(ctx, node)
	}
	recovery := cluster.Recovery{Node: node, Abandon: r.abandon, Check: r.check}
	if r.abandon { // so that a missing or wrong kubeconfig changes nothing
		if recovery.Members, err = r.members(ctx); err != nil {
			return fmt.Errorf("nothing was done: %w; see %s", err, admin.AbandonPage)
		}
	}
	kept, err := recovery.Rejoin(ctx, r.dataLost)
	switch {
	case errors.Is(err, cluster.ErrSound):
		return fmt.Errorf("nothing was done: %w\nto go back to the old cluster, see %s", err, admin.AbandonPage)
	case errors.Is(err, cluster.ErrRefused):
		if failed := r.run(ctx); failed != nil {
			return fmt.Errorf("%w\nThe command also looked for a recovered or restored cluster, but found none that the node can join: %v\n%s", failed, err, ifNewCluster)
		}
		return nil
	case err != nil:
		return err
	case r.check:
		r.say(canRepair, r.id)
		return nil
	case kept != "":
		r.say("moved the old data to %s; it may contain writes that exist nowhere else, so keep it if you need them", kept)
	}
	if !r.abandon {
		r.say("now start %s as usual: it joins the new cluster (check with `leasehold cluster members`)", r.id)
	} else if err := r.run(ctx); err != nil { // the old cluster still lists the node's former directory
		return fmt.Errorf("%s has left the new cluster, but cannot rejoin the old one yet: %s\nFix the error, and run the same command again",
			r.id, strings.TrimPrefix(err.Error(), "nothing was done: "))
	}
	return nil
}

const (
	canRepair    = "%s needs a repair and can be repaired; this was only a check, so nothing was changed"
	ifNewCluster = "If a recovered or restored cluster exists, wait until it is ready, or give its peer address with --join"
)

// checkAlone returns nil if stopping the node takes a voter from no other member, and the new cluster is not known to be elsewhere.
// A stopped node that was never recovered passes otherwise, so that a recovery can be abandoned after its first step.
func (r *repairing) checkAlone(ctx context.Context, node cluster.Directory, running bool) error {
	if running {
		nodes, err := admin.AskLocally(ctx, r.dir)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(nodes, func(n admin.Node) bool { return len(n.Members) > 1 }) {
			return fmt.Errorf("cannot abandon the recovery: %s is not the only member of its cluster. Either the node has already rejoined the old cluster, or other nodes have joined the recovered cluster. See %s", r.id, admin.AbandonPage)
		}
	} else if _, err := (cluster.Recovery{Node: node, Check: true}).Rejoin(ctx, false); err == nil {
		return fmt.Errorf("the new cluster is running on another host, not on %s. Run this command on the host where you ran the recovery or restore. See %s", r.id, admin.AbandonPage)
	}
	r.say("check passed: %s is stopped, or is the only member of its cluster; nothing was changed", r.id)
	return nil
}

// checkRunning returns nil if a running node does not serve, and a cluster that has replaced its own would accept it.
func (r *repairing) checkRunning(ctx context.Context, node cluster.Directory) error {
	idle := func() error {
		nodes, err := admin.AskLocally(ctx, r.dir)
		for _, n := range nodes {
			if n.ID == r.id && n.Ready {
				return fmt.Errorf("%s is running, and its cluster is serving, so it needs no repair. After a recovery or restore, it has either joined the new cluster already, or the old nodes still serve and must all be stopped first", r.id)
			} else if n.ID == r.id {
				for _, member := range n.Members {
					node.Join = append(node.Join, member.Address)
				}
			}
		}
		return err
	}
	if err := idle(); err != nil {
		return err
	}
	if _, err := (cluster.Recovery{Node: node, Check: true}).Rejoin(ctx, r.dataLost); errors.Is(err, cluster.ErrRefused) {
		return fmt.Errorf("%s is running: %w\n%s.\nTo check for corrupt or lost data, stop the node first", r.id, err, ifNewCluster)
	} else if err := cmp.Or(err, idle()); err != nil { // it may have joined while a silent host delayed the check
		return err
	}
	r.say(canRepair, r.id)
	return nil
}
