package coordinated

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"

	"github.com/leasehold/leasehold/fsm"
)

func TestAFloodOfCandidatesIsBounded(t *testing.T) {
	w := newWorld(t)
	for i := range maxOfOne + 500 {
		w.stand(fmt.Sprintf("dead-%04d", i), "1.1.0", "1.1.0")
	}
	for i := range 3 {
		w.stand(fmt.Sprint("other-", i), "1.1.0", "1.1.0", func(o *coordinationv1beta1.LeaseCandidate) { o.Spec.LeaseName = "other" })
	}
	x, now := newIndex(func() {}), time.Now()
	x.sync(w.State(), now, now)
	assert.Len(t, x.contenders, maxOfOne+3)
	assert.True(t, x.ignored)
	assert.Equal(t, 2, len(x.queue))
	e := x.elections[leaseKey{"x", "lock"}]
	d := e.decide(now, now)
	assert.Len(t, d.actions, askAtOnce, "pings at once")
	assert.False(t, d.again.IsZero(), "the others come later")

	for i := range maxOfOne {
		w.withdraw(fmt.Sprintf("dead-%04d", i))
	}
	x.sync(w.State(), now, now)
	assert.False(t, x.ignored)
	assert.Len(t, e.contenders, 0, "the election has ended with the last that contended")
	assert.Len(t, x.elections[leaseKey{"x", "lock"}].contenders, 500)
}

func TestDeadCandidatesDoNotFloodTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const dead = 500
		w := newWorld(t)
		for i := range dead {
			name := fmt.Sprint("dead-", i)
			w.stand(name, "1.1.0", "1.1.0", func(o *coordinationv1beta1.LeaseCandidate) { o.Spec.LeaseName = name })
		}
		var log bytes.Buffer
		ctx, cancel := context.WithTimeout(t.Context(), RemoveAfter+5*time.Minute)
		defer cancel()
		_ = New(w, byController{w}, w.metrics, hclog.New(&hclog.LoggerOptions{Output: &log})).Run(ctx)
		assert.GreaterOrEqual(t, w.count("elections", "trouble", "no_answer"), dead)
		assert.Equal(t, dead, w.count("removed", "done"))
		assert.True(t, strings.Contains(log.String(), "[WARN]  cannot elect a leader for a Lease: no candidate is responding: lease=x/dead-"))
		assert.Less(t, strings.Count(log.String(), "\n"), dead)
	})
}

// TestNothingIsKeptOfWhatIsGone creates and deletes many Leases and candidates.
func TestNothingIsKeptOfWhatIsGone(t *testing.T) {
	w := newWorld(t)
	x, now, revision := newIndex(func() {}), time.Now(), w.State().Revision()
	for i := range 200 {
		name := fmt.Sprint("lock-", i)
		w.stand(name, "1.1.0", "1.1.0", func(o *coordinationv1beta1.LeaseCandidate) { o.Spec.LeaseName = name })
		w.holds("plain", time.Minute, nil)
		w.holds("elected", time.Minute, coordinated)
		w.withdraw(name)
		require.NoError(t, w.Do(fsm.OpDelete, w.lease()))
		for {
			events, _, err := w.History().After(revision, 3)
			require.NoError(t, err)
			if len(events) == 0 {
				break
			}
			for j := range events {
				x.observe(&events[j], w.State(), now, now)
				revision = events[j].Revision
			}
		}
	}
	assert.Empty(t, x.contenders)
	assert.Empty(t, x.elections)
	assert.Empty(t, x.queue)
}
