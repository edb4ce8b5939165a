package move

import (
	"cmp"
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
)

// start opens the gate, and is done when the Leases are copied.
func (r *round) start(ctx context.Context) error {
	gate, first := r.gate.Gate, r.Phase == fsm.Away || r.Revision == 0
	switch {
	case first:
		if err := r.mayStart(ctx); err != nil {
			return err
		}
	case r.Phase != fsm.Relay || gate == r.closed():
		return nil // the move is past this step
	case gate == r.ended():
		return refuse("the previous migration is not finished: run `leasehold move finish` first")
	case gate == r.open() && r.Request.Candidates && !r.Move.Candidates:
		r.tell(ctx, wishCandidates)
		return r.awaitLeader("copying LeaseCandidates")
	case gate == r.open() || gate == r.nextOpen():
		return r.awaitCopy()
	case gate != "":
		return Refusal(r.misfit(r.place, gate))
	default: // an operator has deleted a gate that did not fit; the leader does the rest
		if err := cmp.Or(r.checkMembers(), r.checkPrefix(ctx)); err != nil {
			return err
		}
	}
	if gate != r.nextOpen() {
		if err := r.Etcd.Turn(ctx, gate, r.nextOpen()); err != nil {
			return err
		}
	}
	if first {
		if err := r.commit(ctx, r.place, fsm.Move{Phase: fsm.Relay, Epoch: r.Epoch + 1, Candidates: r.Request.Candidates}, nil); err != nil {
			return err
		}
	}
	return wait("started copying Leases from the main etcd")
}

func (r *round) mayStart(ctx context.Context) error {
	for _, o := range deletions(r.state, nil) {
		return refuse("Leasehold already has Leases or LeaseCandidates of its own, such as %q. A migration cannot start while they exist. "+
			"If no kube-apiserver uses them, either delete them or start all nodes with empty data directories", o.Key.String())
	}
	if unable := r.unable(); unable != "" {
		return refuse("every node must be able to forward requests to the main etcd: %s", unable)
	}
	if gate := r.gate.Gate; gate != "" && !r.isOurs(gate) {
		return r.foreignGate("start")
	}
	if err := r.checkVersion(ctx); err != nil {
		return err
	}
	if err := r.checkSource(ctx); err != nil {
		return err
	}
	err := r.Etcd.List(ctx, mainetcd.Resources(r.Request.Candidates), r.gate.Now, func(page *pb.RangeResponse) error {
		for _, kv := range page.Kvs {
			if _, err := r.decode(kv); err != nil {
				return refuse("Leasehold cannot store the etcd key %.300q: %v", kv.Key, err)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return r.enlist(ctx, r.place)
}

func (r *round) awaitCopy() error {
	switch {
	case r.copied() && r.leader.Alarms[skipAlarm] != "" && r.waited() > 3*tick: // the leader has looked again since the command began
		return Refusal(r.leader.Alarms[skipAlarm])
	case r.copied() && r.Skipped == "":
		return nil
	}
	return r.awaitLeader("copying Leases")
}
