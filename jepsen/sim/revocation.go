package sim

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/cluster"
)

// closedWithin is how long a node may take to close the connections of each revoked peer.
const closedWithin = 3 * time.Second

// revoked implements cluster.Config.Revoked.
func (i *instance) revoked(chain []*x509.Certificate) error {
	if _, listed := i.revocations.Load(chain[0].Subject.CommonName); listed {
		return errors.New("certificate is revoked")
	}
	return nil
}

// revoke adds the IDs of some instances to the lists of others.
func revoke(revoked, on []*instance) (undo func()) {
	for _, holder := range on {
		for _, i := range revoked {
			holder.revocations.Store(i.nodeID, true)
		}
	}
	return func() {
		for _, holder := range on {
			holder.revocations.Clear()
		}
	}
}

// revokeMember revokes the first voter, or gives it a wrong list with all other members. Either way, only the others must serve.
func (t *trial) revokeMember(voters []*instance) {
	if len(voters) < 3 {
		return
	}
	victim, wrongList := voters[0], t.rand.IntN(3) == 0
	revoked, on := voters[:1], t.instancesWith(func(i *instance) bool { return i != victim && i.member() })
	if wrongList {
		revoked, on = on, revoked
	}
	undo := revoke(revoked, on)
	round, cancel := context.WithTimeout(t.ctx, t.plan.Round)
	defer cancel()
	t.disturb(round, t.callNodes)
	t.withoutFaults(time.Duration(len(revoked)) * closedWithin)
	for _, i := range voters[1:] {
		t.await(time.Now().Add(patience), i.name+" is stuck after a certificate revocation", func() error { return t.call(i.name, time.Second, t.read) })
	}
	if t.call(victim.name, time.Second, barrier) == nil {
		t.fail(fmt.Errorf("%s still serves requests after its certificate was revoked", victim.name))
	}
	if wrongList || t.rand.IntN(3) == 0 {
		undo()
		return
	}
	t.retire(victim, voters[1:])
}

// retire removes a revoked member. It must learn of that, and must not join again with an empty directory.
func (t *trial) retire(victim *instance, others []*instance) {
	ctx, cancel := context.WithTimeout(t.ctx, 2*patience)
	defer cancel()
	t.hold(victim)
	t.fail(t.remove(ctx, victim))
	victim.release()
	t.await(time.Now().Add(patience), victim.name+" has a revoked certificate", func() error {
		if !victim.toldRemoved.Load() && !t.knowsNobody(victim) {
			return errors.New("the node has not detected its removal from the cluster")
		}
		return nil
	})
	t.hold(victim)
	empty := t.newInstance(victim.nodeID, flags{address: victim.address(), join: []string{pick(t.rand, others...).address()}}, true, nil)
	empty.release()
	t.withoutFaults(2 * time.Second)
	if t.oracle.recorded(empty.incarnation) {
		t.fail(fmt.Errorf("%s has joined with a revoked certificate", empty.name))
	}
}

// knowsNobody reports whether the founder of a grown cluster runs without any other member's address. It stores them only once a
// second, so a crash can lose them. If no member calls it again, it cannot ask whether it was removed, and stays unready.
func (t *trial) knowsNobody(i *instance) (isolated bool) {
	if f := i.nextFlags.Load(); len(f.initial) != 1 || len(f.join) > 0 {
		return false
	}
	_ = t.call(i.name, time.Second, func(_ context.Context, p *process) error {
		status := p.node.Summary()
		known := slices.ContainsFunc(status.Members, func(m cluster.Member) bool { return m.ID != i.nodeID && m.Address != "" })
		isolated = len(status.Members) > 1 && !known
		return nil
	})
	return isolated
}
