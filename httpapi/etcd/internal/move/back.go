package move

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
)

// minDistance must lie between the revisions of the two stores on the way back. Clients hold versions of Leasehold's, and etcd must not
// hand out the same ones while they do.
const minDistance = 10_000_000

// back asks the leader for the way back, and is done when the gate is open.
func (r *round) back(ctx context.Context) error {
	switch gate := r.gate.Gate; {
	case r.Phase == fsm.Relay && gate == r.closed():
		return r.awaitLeader("waiting for the cutover to Leasehold to complete")
	case r.Phase == fsm.Relay && r.leader == nil && r.waited() > 0:
		return r.awaitLeader("waiting for the leader to report how long writes were paused")
	case r.Phase != fsm.Own && r.misfit(r.place, gate) != "":
		return Refusal(r.misfit(r.place, gate))
	case r.Phase == fsm.Relay || r.Phase == fsm.Away:
		if r.leader != nil {
			r.pause = r.leader.Pause
		}
		return nil
	case Unstarted(r.state):
		return refuse("nothing to roll back: Leasehold stores no Leases of a Kubernetes cluster")
	case r.Phase == fsm.Leaving:
		return r.awaitLeader("writing the last changes to the main etcd")
	case gate != "" && r.misfit(r.place, gate) != "":
		return Refusal(r.misfit(r.place, gate))
	case gate != "" && gate != r.closed():
		return r.foreignGate("back")
	}
	if err := r.mayGoBack(); err != nil {
		return err
	}
	if r.gate.Gate == "" { // the Leases came by a backup, or an operator has deleted a gate that did not fit
		if err := r.checkPrefix(ctx); err != nil {
			return err
		}
		if err := r.enlist(ctx, r.place); err != nil {
			return err
		}
		if err := r.Etcd.Turn(ctx, "", r.closed()); err != nil {
			return err
		}
		return wait("created the migration gate (a marker key in the main etcd)")
	}
	// A backup does not say whether LeaseCandidates have moved, but a sealed one does.
	prefix := r.Etcd.Prefix(mainetcd.Candidates)
	some, err := r.Etcd.Range(ctx, &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(mainetcd.End(prefix)), Limit: 100})
	if err != nil {
		return err
	}
	if r.Request.Candidates || slices.ContainsFunc(some.Kvs, mainetcd.IsSealed) {
		r.tell(ctx, wishCandidates)
	}
	r.tell(ctx, wishBack)
	return r.awaitLeader("copying the Leases back to the main etcd")
}

func (r *round) mayGoBack() error {
	if err := r.checkMembers(); err != nil {
		return err
	}
	if caches := r.watchCaches(); caches > 0 {
		return refuse("%d kube-apiserver watch caches use Leasehold. After the rollback, informers that watch through these caches would receive no events. "+
			"To disable the caches, restart the kube-apiservers one at a time with %s", caches, cacheFlag(r.Move.Candidates || r.Request.Candidates || wroteCandidates(r.place)))
	}
	if r.revisionsAreNear() {
		return refuse("Leasehold is at revision %d and the main etcd at %d, so the same resourceVersion could be used twice after a live rollback. "+
			"Instead, stop the kube-apiservers and roll back with `leasehold snapshot to-etcd`", r.state.Revision(), r.gate.Now)
	}
	seen := r.leader
	switch {
	case slices.Contains(r.members, Member{ID: r.leaderID, Problem: unconfigured}):
		return refuse("the leader %s was started without --move-etcd-endpoints: add the flag, or run `leasehold cluster transfer-leader`", r.leaderID)
	case seen == nil:
		return r.awaitLeader("waiting for the leader's migration status")
	case seen.SinceGaveUp < r.waited():
		return refuse("the rollback was aborted, and the Leases remain in Leasehold: %s", seen.GaveUp)
	case seen.Alarms[directAlarm] != "":
		return Refusal(seen.Alarms[directAlarm])
	case seen.Alarms[skipAlarm] != "":
		return Refusal(seen.Alarms[skipAlarm])
	case seen.Watched < r.Quiet:
		return r.awaitLeader(fmt.Sprintf("checking that no kube-apiserver writes Leases directly to the main etcd (%d of %.0f s)", seen.Watched/time.Second, r.Quiet.Seconds()))
	}
	return nil
}

func (s *survey) revisionsAreNear() bool {
	ours, theirs := int64(s.state.Revision()), s.gate.Now
	return max(ours-theirs, theirs-ours) < minDistance
}

// finish ends the relay, waits until the leader has deleted the copy, and deletes the gate.
func (r *round) finish(ctx context.Context) error {
	switch gate := r.gate.Gate; {
	case r.Phase == fsm.Away || Unstarted(r.state):
		if r.isOurs(gate) {
			if err := r.Etcd.Remove(ctx, gate); err != nil {
				return err
			}
			return wait("deleted the migration gate from the main etcd")
		}
		return nil
	case r.Phase != fsm.Relay || gate == r.closed():
		return refuse("Leasehold still stores the Leases: run `leasehold move back` first")
	case gate == r.ended():
		return r.awaitLeader("deleting Leasehold's copy of the Leases")
	case gate == r.nextOpen():
		return r.awaitLeader("copying Leases")
	case gate != r.open() && gate != "":
		return Refusal(r.misfit(r.place, gate))
	case gate == r.open():
		if err := r.mayFinish(); err != nil {
			return err
		}
	}
	if err := r.Etcd.Turn(ctx, r.gate.Gate, r.ended()); err != nil {
		return err
	}
	return wait("deleting Leasehold's copy of the Leases")
}

func (r *round) mayFinish() error {
	if !r.copied() {
		return r.awaitLeader("waiting for the leader to start watching the main etcd")
	}
	if r.leader.SinceRelayed < r.waited() {
		return refuse("the kube-apiserver %s still writes through Leasehold: restart it without --etcd-servers-overrides for Leases", cmp.Or(named(r.servers(), relayed), "(name unknown)"))
	}
	if quiet := min(r.leader.Watched, r.leader.SinceRelayed) - r.leader.Lag; quiet < r.Quiet {
		return wait("checking that no kube-apiserver still writes through Leasehold (%d of %.0f s)", max(0, quiet)/time.Second, r.Quiet.Seconds())
	}
	return nil
}
