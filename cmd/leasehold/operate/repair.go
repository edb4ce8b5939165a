package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/process"
	"github.com/leasehold/leasehold/cmd/leasehold/setting"
)

// repairing is one run of the command. A node that lost its data has forgotten its votes and the entries that it acknowledged, so the
// cluster must remove it before it may join again as a new member. The order of the steps in run ensures that, and each step can be
// repeated.
type repairing struct {
	ask      asking
	dir, id  string
	join     []string // from --join; nil: use the addresses that the cluster reports
	dataLost bool
	out      io.Writer
}

// RepairCommand returns the command repair, for a node whose data are damaged or lost.
func RepairCommand() *cobra.Command {
	var r repairing
	command := r.ask.command("repair --data-dir DIR --id ID", "Let the other members fill the damaged data directory of a stopped node anew", 0,
		func(ctx context.Context, cmd *cobra.Command, _ []string) error {
			r.out = cmd.OutOrStdout()
			defer giveBack(process.Borrow(r.dir), cmd)
			return r.run(ctx)
		})
	command.Long = `Let the other members fill the data directory of a stopped node anew, because it is damaged or lost.

It is run on the node's machine, by root or the user that runs the server, with a kubeconfig of an administrator. It removes the node from the cluster, which is
refused where the others would have no majority without it, lays what the directory holds aside under a dated name in the directory, and leaves word
there: started again with its usual flags, the node joins as a non-voter and votes once it has caught up. Nothing is deleted.

If a step fails, run the same command again. Sound data are left alone.`
	flags := command.Flags()
	flags.StringVar(&r.dir, "data-dir", "", "the node's data directory, as for serve")
	flags.StringVar(&r.id, "id", "", "the node's ID, as for serve")
	setting.List(flags, &r.join, "join", "host:port of the peer ports of members by which the node will join (default all other members)")
	flags.BoolVar(&r.dataLost, "data-is-lost", false, "confirm that an empty --data-dir is the right directory and that its data are lost")
	flags.Lookup("output").Hidden = true // the command prints steps, not a table
	for _, name := range []string{"data-dir", "id"} {
		_ = command.MarkFlagRequired(name) // fails for a flag that is not there
	}
	return command
}

func (r *repairing) run(ctx context.Context) error {
	for _, at := range r.join {
		if err := admin.CheckAddress(at); err != nil {
			return fmt.Errorf("--join: %w", err)
		}
	}
	held, err := cluster.BeginRepair(r.dir, r.id, hclog.NewNullLogger())
	if errors.Is(err, cluster.ErrSound) {
		return fmt.Errorf("nothing was done: --data-dir: %w; %s", err, r.ofSound(ctx))
	}
	if err != nil {
		return fmt.Errorf("nothing was done: --data-dir: %w", err)
	}
	defer held.Close()
	switch {
	case held.Fault() != nil:
		r.say("found: %v", held.Fault())
	case held.Begun():
		r.say("found: %s is empty, as an earlier repair left it", r.dir)
	case r.dataLost:
		r.say("found: %s is empty", r.dir)
	default:
		return fmt.Errorf("nothing was done: --data-dir: %s holds no data; if it is the right directory, mounted, and they are lost, confirm that by --data-is-lost", r.dir)
	}

	members, err := r.members(ctx)
	if err == nil {
		err = r.sameCluster(held, members)
	}
	if err == nil {
		members, err = r.silent(ctx, members)
	}
	if err != nil {
		return fmt.Errorf("nothing was done: %w", err)
	}
	if owner := held.Owner(); owner != r.id && slices.ContainsFunc(members, func(m cluster.MemberStatus) bool { return m.ID == owner }) {
		return fmt.Errorf("nothing was done: --id: %s holds the data of %s", r.dir, owner)
	}
	join := r.join
	if join == nil {
		join = peerAddresses(members, r.id)
	}
	if len(join) == 0 {
		return errors.New("nothing was done: --join: is required, since the cluster reports no address of another member")
	}

	if err := r.remove(ctx, members); err != nil {
		return err
	}
	kept, err := held.Empty(join, promotedByCommand(members, r.id), members, time.Now())
	if err != nil {
		return fmt.Errorf("%s is no member now, and its data may be laid aside in part: %w; run the same command again", r.id, err)
	}
	if kept != "" {
		r.say("laid aside: what was in %s is in %s now; delete it once %s votes", r.dir, kept, r.id)
	}
	r.say("now start %s with `leasehold serve` and its usual flags: it joins by %s, and votes once it has caught up (`leasehold cluster members` tells)", r.id, strings.Join(join, " or "))
	return nil
}

// ofSound returns what to do about a directory whose data are sound. They may belong to another cluster, or be from before a restore.
func (r *repairing) ofSound(ctx context.Context) string {
	start := fmt.Sprintf("start %s with `leasehold serve`", r.id)
	away := fmt.Sprintf("move away what %s holds", r.dir)
	members, err := r.members(ctx)
	if err != nil {
		return fmt.Sprintf("%s (if the log then tells of another data directory, or of a restore, these data are from another cluster: %s; this one could not be asked: %v)", start, away, err)
	}
	own, err := cluster.IncarnationOf(r.dir)
	i := memberIndex(members, r.id)
	switch {
	case err != nil:
		return err.Error()
	case i < 0:
		return fmt.Sprintf("but %s is no member of the cluster of %s: to make it one, %s and start it with `leasehold serve --join %s`",
			r.id, memberIDs(members), away, strings.Join(peerAddresses(members, r.id), ","))
	case members[i].Incarnation == own:
		return start
	}
	return fmt.Sprintf("but the cluster of %s knows %s with another data directory, so these data are from another cluster or from before a restore: "+
		"start %s with the other one; if that is lost, %s and run this again with --data-is-lost", memberIDs(members), r.id, r.id, away)
}

func (r *repairing) say(format string, args ...any) {
	fmt.Fprintln(r.out, printable.Lines(fmt.Sprintf(format, args...)))
}

const (
	// silence is longer than a node that was just stopped may still count as responding.
	silence      = 10 * time.Second
	silencePause = 250 * time.Millisecond
)

func (r *repairing) members(ctx context.Context) ([]cluster.MemberStatus, error) {
	var list admin.MemberList
	if err := r.ask.do(ctx, http.MethodGet, admin.MembersPath, nil, &list); err != nil {
		return nil, fmt.Errorf("%w; the members must be asked, and a majority of them serve without %s: if there is none, see `leasehold recover` and `leasehold snapshot restore`", err, r.id)
	}
	return list.Members, nil
}

// silent waits until the node to be repaired does not respond to the leader, and returns the members.
func (r *repairing) silent(ctx context.Context, members []cluster.MemberStatus) (_ []cluster.MemberStatus, err error) {
	for deadline := time.Now().Add(silence); ; {
		i := memberIndex(members, r.id)
		if i < 0 || !members[i].Responding {
			return members, nil
		}
		if time.Now().After(deadline) {
			return nil, fmt.Errorf("--id: %s answers the leader, so it runs with other data than those in %s: this is not its ID, or not its directory", r.id, r.dir)
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(silencePause):
		}
		if members, err = r.members(ctx); err != nil {
			return nil, err
		}
	}
}

// sameCluster returns an error unless the directory belongs to the cluster that was asked. In another cluster, repair would remove a
// member of the same ID, or take its absence for a removal that is done.
func (r *repairing) sameCluster(held *cluster.Repair, members []cluster.MemberStatus) error {
	err := held.BelongsTo(members)
	if errors.Is(err, cluster.ErrNoCluster) && held.Fault() == nil {
		r.say("the cluster of %s is taken for its own: nothing in an empty directory tells", memberIDs(members))
		return nil
	}
	if err == nil {
		return nil
	}
	return fmt.Errorf("--kubeconfig: %s is not known to be of the cluster of %s that it reaches: %w; if it is the right one, remove %s from it if it is a member (`leasehold cluster remove`), "+
		"move away what the directory holds, and start %s with --join", r.dir, memberIDs(members), err, r.id, r.id)
}

// remove removes the node from the cluster, unless it is no member.
func (r *repairing) remove(ctx context.Context, members []cluster.MemberStatus) error {
	if memberIndex(members, r.id) < 0 {
		r.say("removed: %s is no member of the cluster of %s", r.id, memberIDs(members))
		return nil
	}
	var left admin.MemberList
	if err := r.ask.do(ctx, http.MethodDelete, admin.MembersPath+"/"+url.PathEscape(r.id), nil, &left); err != nil {
		return fmt.Errorf("%s was not changed; the cluster has not said that it removed %s: %w; run the same command again once that is fixed", r.dir, r.id, err)
	}
	r.say("removed: the cluster of %s goes on without %s", memberIDs(left.Members), r.id)
	return nil
}

func memberIndex(members []cluster.MemberStatus, id string) int {
	return slices.IndexFunc(members, func(m cluster.MemberStatus) bool { return m.ID == id })
}

func memberIDs(members []cluster.MemberStatus) string {
	var ids []string
	for _, m := range members {
		ids = append(ids, printable.Line(m.ID))
	}
	return strings.Join(ids, ", ")
}

// peerAddresses returns the peer addresses of all members but one, those of responding members first.
func peerAddresses(members []cluster.MemberStatus, but string) []string {
	var answer, other []string
	for _, m := range members {
		switch {
		case m.ID == but || m.Address == "" || m.Role == "awaited":
		case m.Responding:
			answer = append(answer, m.Address)
		default:
			other = append(other, m.Address)
		}
	}
	return append(answer, other...)
}

// promotedByCommand reports whether a member stays a non-voter until an operator promotes it.
func promotedByCommand(members []cluster.MemberStatus, id string) bool {
	i := memberIndex(members, id)
	return i >= 0 && members[i].Promotion == "by command"
}
