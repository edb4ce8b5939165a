//go:build go1.25

package leaselock_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

const markKey = "leasehold/stops-in-time"

// version is a Lease as another client writes it.
type version struct {
	holder, mark         string
	seconds, transitions int32
	renewals             int // one each second
}

// write returns after the last renewal.
func (w *world) write(v version) {
	for i := 0; i <= v.renewals; i++ {
		w.after(time.Second)
		now := metav1.NowMicro()
		w.locked(func() {
			w.replica("other", defaults).to.store(&coordinationv1.Lease{
				ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "lock", Annotations: map[string]string{markKey: v.mark}},
				Spec: coordinationv1.LeaseSpec{
					HolderIdentity: &v.holder, LeaseDurationSeconds: &v.seconds, LeaseTransitions: &v.transitions, RenewTime: &now,
				},
			})
		})
	}
}

func TestAStandbyWaitsAsLongAsAHolderMayStillWork(t *testing.T) {
	const s = time.Second
	leader, cleared := version{holder: "a", mark: "a", seconds: 10}, version{mark: "a", seconds: 1}
	replacement := version{holder: "x", mark: "a", seconds: 2}
	renewing := func(v version, renewals int) version { v.renewals = renewals; return v }
	for name, c := range map[string]struct {
		versions []version
		wait     time.Duration // after the last one; the standby's own duration is 25 s
	}{
		"a holder that stops in time":        {[]version{{holder: "a", mark: "a", seconds: 40}}, 40 * s},
		"a holder of another kind":           {[]version{{holder: "x", seconds: 20}}, 30 * s},
		"one that has kept a former mark":    {[]version{{holder: "x", mark: "a", seconds: 20}}, 30 * s},
		"one without a duration, cleared":    {[]version{{holder: "x"}, renewing(version{holder: "x"}, 100), {}}, 0},
		"a release":                          {[]version{leader, {seconds: 10}}, 0},
		"cleared by another client":          {[]version{{holder: "a", mark: "a", seconds: 60}, cleared}, 60 * s},
		"cleared before the standby started": {[]version{cleared}, 25 * s},
		"replaced, and cleared soon":         {[]version{leader, renewing(replacement, 5), cleared}, 25 * s},
		"replaced, and cleared much later":   {[]version{leader, renewing(replacement, 10), cleared}, 0},
		"the same after an unseen holder":    {[]version{leader, renewing(replacement, 10), {mark: "a", seconds: 1, transitions: 1}}, 25 * s},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				w.write(c.versions[0])
				w.replica("b", defaults).lead(0)
				for _, v := range c.versions[1:] {
					w.write(v)
				}
				assert.Empty(w.t, w.after(c.wait))
				assert.Equal(w.t, []string{"b"}, w.after(s))
			})
		})
	}
}

func TestAStandbyWaitsAfterADeletionEvenIfItHasSeenNoHolder(t *testing.T) {
	simulate(t, func(w *world) {
		w.write(version{})
		b := w.replica("b", defaults)
		b.set(readOnly)
		b.lead(0)
		w.write(version{holder: "a", mark: "a", seconds: 25})
		b.set(healthy)
		w.locked(func() {
			w.to.publish(watch.Deleted, w.to.lease)
			w.to.lease = nil
		})
		assert.Empty(t, w.after(25*time.Second))
		assert.Equal(t, []string{"b"}, w.after(time.Second))
	})
}

func TestALimitedWaitGivesUpOnlyBesideALiveHolder(t *testing.T) {
	simulate(t, func(w *world) {
		once, holder := election, version{holder: "a", mark: "a", seconds: 10}
		once.Wait = time.Nanosecond
		w.write(holder)
		b := w.replica("b", defaults).join(once, 0)
		w.write(holder)
		assert.ErrorIs(t, b.result(), leaselock.ErrBusy)
		w.replica("c", defaults).join(once, 0)
		assert.Equal(t, []string{"c"}, w.after(11*time.Second))
	})
}
