package coordinated

import (
	"context"
	"errors"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/httpapi/media"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

// electedBy is the annotation on a Lease whose holder was elected here, and controller its value (KEP-4355).
const (
	electedBy  = "coordination.k8s.io/elected-by"
	controller = "leader-election-controller"
)

// perform makes one write, and counts and logs its result.
func (c *Controller) perform(ctx context.Context, a action) {
	err := c.write(ctx, &a)
	if ctx.Err() != nil {
		return // this node has stopped leading; the next leader sees whether the write was made
	}
	outcome := "done"
	switch {
	case errors.Is(err, store.ErrRefused):
		outcome = "refused"
	case err != nil:
		outcome = "failed"
	}
	c.metrics.count(a.deed, outcome)
	lease := a.key.Namespace + "/" + a.key.Name
	switch {
	case outcome == "refused":
		c.logger.Debug("coordinated leader election: write skipped because of a concurrent change", "doing", a.deed.String(), "of", lease)
	case outcome == "failed":
		c.limitedLogger().Warn("coordinated leader election: write failed; will retry", "doing", a.deed.String(), "of", lease, "error", err)
	case a.deed == ping:
		c.logger.Debug("pinged a candidate", "candidate", lease)
	case a.deed == elect:
		c.logger.Info("elected a holder for a Lease", "lease", lease, "holder", a.candidate, "before", a.before, "strategy", a.strategy)
	case a.deed == prefer:
		c.logger.Info("asked the holder to yield to a better candidate", "lease", lease, "holder", a.before, "preferred", a.candidate)
	case a.deed == clearP:
		c.logger.Info("cleared the preferred holder", "lease", lease, "holder", a.before)
	case a.deed == end:
		c.limitedLogger().Info("deleted a lease that has no candidates and no holder", "lease", lease, "last holder", a.before)
	case a.deed == remove:
		c.limitedLogger().Info("deleted a LeaseCandidate that was not renewed", "candidate", lease, "for", RemoveAfter)
	}
}

// write applies an action to the stored object. If that is not the version that the action was decided from, it returns ErrRefused
// without asking the log.
func (c *Controller) write(ctx context.Context, a *action) error {
	if a.revision == 0 {
		return c.writer.Create(ctx, a.newLease(wallclock.Now()))
	}
	version := c.store.State().Get(a.key)
	if version == nil || version.Revision != a.revision || version.UID != a.uid {
		return store.ErrRefused
	}
	codec := media.Leases
	if a.key.Resource == candidates {
		codec = media.Candidates("v1beta1")
	}
	o, err := media.Stored{Codec: codec, Data: version.Data, Version: version.Revision}.Decode()
	if err != nil {
		return err
	}
	if a.deed == end || a.deed == remove {
		return c.writer.Delete(ctx, o)
	}
	switch o := o.(type) {
	case *coordinationv1beta1.LeaseCandidate:
		o.Spec.PingTime = &metav1.MicroTime{Time: a.pingTime}
	case *coordinationv1.Lease:
		a.change(o, wallclock.Now())
	}
	return c.writer.Update(ctx, o)
}

func (a *action) newLease(wall time.Time) *coordinationv1.Lease {
	l := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: a.key.Namespace, Name: a.key.Name}}
	l.Spec.LeaseTransitions = ptr.To[int32](0)
	a.change(l, wall)
	return l
}

// change applies an action to a Lease. The times are by this server's clock, which no client compares with its own.
func (a *action) change(l *coordinationv1.Lease, wall time.Time) {
	spec := &l.Spec
	switch a.deed {
	case clearP:
		spec.PreferredHolder = nil
	case prefer:
		spec.Strategy, spec.PreferredHolder = &a.strategy, &a.candidate
	case elect:
		if l.ResourceVersion != "" && ptr.Deref(spec.HolderIdentity, "") != a.candidate {
			spec.LeaseTransitions = ptr.To(ptr.Deref(spec.LeaseTransitions, 0) + 1)
		}
		moment := &metav1.MicroTime{Time: wall}
		spec.HolderIdentity, spec.PreferredHolder, spec.Strategy = &a.candidate, nil, &a.strategy
		spec.AcquireTime, spec.RenewTime = moment, moment
		spec.LeaseDurationSeconds = ptr.To(int32(LeaseDuration / time.Second))
		metav1.SetMetaDataAnnotation(&l.ObjectMeta, electedBy, controller)
	}
}
