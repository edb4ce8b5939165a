package fleet

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/jepsen/check"
)

func TestJudgeRejectsExpiredLeasesAndNeedlessReconnections(t *testing.T) {
	for name, c := range map[string]struct {
		turn Turn
		want check.Verdict
	}{
		"at the limit":      {Turn{Affected: 100, Counts: Counts{Reconnections: 120}}, check.Pass},
		"above the limit":   {Turn{Affected: 100, Counts: Counts{Reconnections: 121}}, check.Broken},
		"an expired Lease":  {Turn{Affected: 100, Counts: Counts{Reconnections: 100, Expired: 1}}, check.Broken},
		"no host affected":  {Turn{}, check.Invalid},
		"all nodes at once": {Turn{Affected: 100, Outage: true, Counts: Counts{Reconnections: 500, Expired: 9}}, check.Pass},
	} {
		assert.Equal(t, c.want, Judge([]Turn{c.turn}).Verdict, name)
	}
}

func TestALeaseExpiresIfItsNextRenewalIsAcknowledgedTooLate(t *testing.T) {
	h := &host{tally: new(tally)}
	h.acknowledge(time.Now().Add(-leaseDuration - time.Second))
	h.acknowledge(time.Now())
	h.acknowledge(time.Now())
	assert.Equal(t, 1, h.tally.take().Expired)
}
