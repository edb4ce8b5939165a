package move

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/leasehold/leasehold/fsm"
)

const (
	// maxLag is how far the copy may be behind at the cut. Calls wait for about that long.
	maxLag = 500 * time.Millisecond
	// renewal is the time between two renewals of a kube-apiserver's identity Lease.
	renewal = 10 * time.Second
)

// cut closes the gate, waits until whoever leads has taken over, and seals.
func (r *round) cut(ctx context.Context) error {
	switch gate := r.gate.Gate; {
	case r.Phase == fsm.Own && gate == "" && r.leader != nil && r.leader.Alarms[directAlarm] != "":
		return Refusal(r.leader.Alarms[directAlarm]) // the Leases may have gone back since this state
	case r.Phase == fsm.Own && r.Base > 0 && gate == "":
		return cmp.Or(r.Etcd.Turn(ctx, "", r.closed()), wait("created the migration gate (a marker key in the main etcd)"))
	case r.misfit(r.place, gate) != "":
		return Refusal(r.misfit(r.place, gate))
	case r.Phase == fsm.Own && !Unstarted(r.state) && r.Seal:
		return r.seal(ctx)
	case r.Phase == fsm.Own && !Unstarted(r.state):
		return nil
	case r.Phase == fsm.Leaving:
		return refuse("a rollback is in progress: run `leasehold move back` to complete it first")
	case r.Phase != fsm.Relay || gate == r.ended():
		return refuse("no migration is in progress: run `leasehold move start` first")
	case gate == r.closed():
		return r.awaitLeader("Lease writes are paused while the leader copies the last changes from the main etcd")
	case gate == r.nextOpen():
		return r.awaitLeader("copying Leases")
	}
	if err := r.mayCut(); err != nil {
		return err
	}
	began := time.Now()
	if err := r.Etcd.Turn(ctx, r.open(), r.closed()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	if AwaitPhase(ctx, r.Node, r.Move) == nil {
		r.pause = time.Since(began)
	}
	return wait("started the cutover: Lease writes no longer go to the main etcd")
}

func (r *round) mayCut() error {
	if err := r.checkMembers(); err != nil {
		return err
	}
	if err := r.awaitCopy(); err != nil {
		return err
	}
	if bytes := r.state.Bytes(); r.Quota > 0 && bytes > r.Quota {
		return refuse("the Leases take %d bytes, and --quota-bytes is %d, so there would be no room for new Leases after the cutover: raise --quota-bytes", bytes, r.Quota)
	}
	all := r.servers()
	for _, name := range r.Gone {
		if !slices.ContainsFunc(all, func(s Server) bool { return s.Name == name || s.Host == name }) {
			return refuse("--gone: %.300q is neither the host name nor the identity Lease name of a known kube-apiserver; `leasehold move status` lists the kube-apiservers", name)
		}
	}
	servers := slices.DeleteFunc(all, func(s Server) bool { return slices.Contains(r.Gone, s.Name) || slices.Contains(r.Gone, s.Host) })
	seen, behind := r.leader, named(servers, direct, unseen)
	switch quiet := min(seen.Watched, seen.SinceDirect); {
	case seen.SinceDirect < r.waited():
		return refuse("the kube-apiserver %s still writes to the main etcd directly (its last write was to the Lease %.300q): restart that kube-apiserver with --etcd-servers-overrides pointing to Leasehold",
			cmp.Or(named(r.servers(), direct), "(name unknown)"), seen.LastDirect)
	case quiet < r.Quiet:
		return wait("checking that no kube-apiserver writes Leases directly to the main etcd (%d of %.0f s)", quiet/time.Second, r.Quiet.Seconds())
	case behind != "":
		return refuse("the kube-apiserver %s has not renewed its identity Lease through Leasehold: start that kube-apiserver with --etcd-servers-overrides pointing to Leasehold. "+
			"If the kube-apiserver was permanently removed, pass its name to --gone", behind)
	case seen.SinceRelayed > r.Quiet && r.waited() < renewal:
		return wait("no kube-apiserver has written through Leasehold yet")
	case seen.SinceRelayed > max(r.Quiet, r.waited()):
		return refuse("no kube-apiserver has written through Leasehold for %s: restart the kube-apiservers with --etcd-servers-overrides pointing to Leasehold", r.Quiet)
	case seen.Lag > maxLag:
		return wait("Leasehold's copy is %s behind the main etcd; the cutover requires a lag under %s", seen.Lag.Round(time.Millisecond), maxLag)
	}
	return nil
}
