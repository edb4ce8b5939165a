package move

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

// adoptRetry is the pause between two attempts of Adopt.
const adoptRetry = 200 * time.Millisecond

// Adopt makes this store hold the Leases of a new Kubernetes cluster, as after a cut and a seal. It does nothing unless the store is
// unused and the main etcd is empty, and retries until ctx ends.
//
// Call it before a kube-apiserver's connection is established. kube-apiserver writes nothing until it has connected to all its etcds,
// so the main etcd of a new cluster is still empty then.
func (v *Mover) Adopt(ctx context.Context) error {
	if v.Etcd == nil || !Unstarted(v.Node.State()) {
		return nil
	}
	v.adopting.Lock()
	defer v.adopting.Unlock()
	var cause error
	for ; ctx.Err() == nil; controllers.Pause(ctx, adoptRetry) {
		err := v.adopt(ctx)
		if err == nil {
			return nil
		}
		if cause == nil || ctx.Err() == nil {
			cause = err
		}
	}
	if cause == nil {
		return ctx.Err()
	}
	err := fmt.Errorf("failed to determine whether the Kubernetes cluster is new (a new cluster needs no Lease migration): %s", status.Convert(cause).Message())
	v.Logger.Warn("closing a connection to the etcd port: failed to determine whether the Kubernetes cluster is new; check the main etcd and --move-etcd-endpoints", "error", err)
	return err
}

func (v *Mover) adopt(ctx context.Context) error {
	p, err := v.newest(ctx)
	if err != nil || !Unstarted(p.state) {
		return err
	}
	if empty, err := v.Etcd.IsEmpty(ctx); err != nil || !empty {
		return err
	}
	if err := v.enlist(ctx, p); err != nil {
		return err
	}
	gate, err := v.Etcd.Look(ctx)
	if err != nil || gate.Gate != "" && gate.Gate != p.nextClosed() { // another Leasehold cluster came first
		return err
	}
	revision, err := v.Etcd.CloseSealed(ctx, gate.Gate, p.nextClosed())
	if err != nil {
		return err
	}
	at := uint64(revision)
	if err := v.commit(ctx, p, p.taken(fsm.Move{Epoch: p.Epoch + 1, Cursor: at, Last: at, LastCandidate: at}), nil); err != nil {
		return err
	}
	v.Logger.Info("the main etcd is empty, so Leasehold stores this new Kubernetes cluster's Leases from the start")
	return nil
}
