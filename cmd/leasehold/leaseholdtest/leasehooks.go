package leaseholdtest

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
	leaserules "github.com/leasehold/leasehold/httpapi/kinds/lease"
)

var errNotHeld = errors.New("the Lease does not exist or has no holder")

// Expire makes a held Lease run out, however long its duration. It moves renewTime back by more than the duration, and sets the duration
// to one second, because client-go counts from when it saw the last change. Until undo, each write of this Lease that names the same
// holder gets 503.
//
// If leaselock.Lead holds the Lease, its standbys accept a shorter duration only with a later renewTime. Expire then moves renewTime
// forward by a microsecond, and waits for up to a second until the Lease has run out.
//
// Another elector takes over a second after it sees the change. The former leader stops only after its RenewDeadline, so both
// may lead for a while, as after a long pause of its process. After undo it can hold the Lease again.
func (s *Server) Expire(namespace, name string) (undo func()) {
	s.t.Helper()
	key := leaseKey(namespace, name)
	undo = func() {}
	var end time.Time
	err := s.changeHeld(key, func(lease *coordinationv1.Lease) {
		spec := &lease.Spec
		defer undo() // that of the previous attempt, which may have seen another holder
		undo = s.faults.add(barred, tenure(key, *spec.HolderIdentity))
		duration := time.Duration(ptr.Deref(spec.LeaseDurationSeconds, 1)) * time.Second
		if lease.Annotations[leaserules.MarkAnnotation] == *spec.HolderIdentity {
			spec.RenewTime = laterThan(spec.RenewTime)
		} else {
			spec.RenewTime = &metav1.MicroTime{Time: time.Now().Add(-duration - time.Second)}
		}
		spec.LeaseDurationSeconds = ptr.To[int32](1)
		if spec.RenewTime.Before(spec.AcquireTime) {
			spec.AcquireTime = spec.RenewTime
		}
		end = spec.RenewTime.Add(time.Second)
	})
	time.Sleep(min(time.Until(end), time.Second))
	if err != nil {
		undo()
		s.t.Errorf("leaseholdtest: failed to expire %s/%s: %v", namespace, name, err)
	}
	return undo
}

// Depose makes the holder of a Lease lose the leadership: it gives the Lease to the holder "leaseholdtest" for a day.
//
// A client-go leader stops leading after its RenewDeadline, and no other elector takes over. Undo releases the Lease, and any elector
// can acquire it at once.
func (s *Server) Depose(namespace, name string) (undo func()) {
	s.t.Helper()
	key := leaseKey(namespace, name)
	now := &metav1.MicroTime{Time: time.Now().Truncate(time.Microsecond)}
	err := s.changeHeld(key, func(lease *coordinationv1.Lease) {
		spec := &lease.Spec
		spec.HolderIdentity, spec.AcquireTime, spec.RenewTime = ptr.To(self), now, now
		spec.LeaseDurationSeconds = ptr.To[int32](24 * 60 * 60)
		spec.LeaseTransitions = ptr.To(ptr.Deref(spec.LeaseTransitions, 0) + 1)
	})
	if err != nil {
		s.t.Errorf("leaseholdtest: failed to depose the holder of %s/%s: %v", namespace, name, err)
		return func() {}
	}
	return sync.OnceFunc(func() {
		err := s.changeHeld(key, func(lease *coordinationv1.Lease) {
			spec := &lease.Spec
			if *spec.HolderIdentity == self && spec.AcquireTime.Equal(now) {
				spec.HolderIdentity, spec.LeaseDurationSeconds = ptr.To(""), ptr.To[int32](1) // as client-go releases
				spec.RenewTime = laterThan(spec.RenewTime)
			}
		})
		if err != nil && !errors.Is(err, errNotHeld) && s.ctx.Err() == nil {
			s.t.Errorf("leaseholdtest: failed to release %s/%s: %v", namespace, name, err)
		}
	})
}

// laterThan returns the earliest time that the API stores as later than last, or the current time if last is nil.
func laterThan(last *metav1.MicroTime) *metav1.MicroTime {
	if last == nil {
		return ptr.To(metav1.NowMicro())
	}
	return &metav1.MicroTime{Time: last.Add(time.Microsecond)}
}

// changeHeld edits a Lease that has a holder, and retries if a client wrote it in between.
func (s *Server) changeHeld(key fsm.Key, edit func(*coordinationv1.Lease)) error {
	for {
		stored := s.node.State().Get(key)
		if stored == nil {
			return errNotHeld
		}
		var lease coordinationv1.Lease
		if err := lease.Unmarshal(stored.Data); err != nil {
			return err
		}
		if ptr.Deref(lease.Spec.HolderIdentity, "") == "" {
			return errNotHeld
		}
		lease.ResourceVersion = strconv.FormatUint(stored.Revision, 10)
		edit(&lease)
		if err := s.writer.Update(s.ctx, &lease); !errors.Is(err, httpapi.ErrRefused) {
			return err
		}
	}
}

// barringStore rejects the writes that Expire bars. At the store, all verbs and encodings look the same.
type barringStore struct {
	httpapi.Store
	faults *faults
}

func (b barringStore) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	var lease coordinationv1.Lease
	if command.Key.Resource == "leases" && command.Op != fsm.OpDelete && lease.Unmarshal(command.Object) == nil {
		if holder := ptr.Deref(lease.Spec.HolderIdentity, ""); b.faults.find(barred, tenure(command.Key, holder)) != nil {
			return fsm.Result{}, apierrors.NewServiceUnavailable(fmt.Sprintf("leaseholdtest: writes by holder %q are rejected because the test called Expire on this Lease", holder))
		}
	}
	return b.Store.Propose(ctx, command)
}

func leaseKey(namespace, name string) fsm.Key {
	return fsm.Key{Resource: "leases", Namespace: namespace, Name: name}
}

// tenure names one holder of one Lease.
func tenure(key fsm.Key, holder string) string { return key.Namespace + "/" + key.Name + "/" + holder }
