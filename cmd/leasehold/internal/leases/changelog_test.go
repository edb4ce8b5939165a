package leases

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// story feeds a changeLog with updates about one Lease, in simulated time.
type story struct {
	t   *testing.T
	b   *board
	log *changeLog
	out strings.Builder
}

func newStory(t *testing.T, f filter, json bool) *story {
	s := &story{t: t, b: boardOf(f, sample("a/x", "one", 0))}
	s.log = newChangeLog(s.b, &s.out, &s.out, json)
	s.send(update{kind: opened, at: noon})
	return s
}

// send returns the lines that an update causes.
func (s *story) send(u update) string {
	s.out.Reset()
	require.NoError(s.t, s.log.changed(s.b, s.b.apply(u)))
	require.NoError(s.t, s.log.refresh(s.b))
	return s.out.String()
}

func (s *story) write(now int, holder string, renewed int) string {
	return s.send(update{kind: written, at: at(now), leases: []*lease{sample("a/x", holder, renewed)}})
}

func (s *story) idle(from, to int) (lines string) {
	for now := from; now <= to; now++ {
		lines += s.send(update{kind: alive, at: at(now)})
	}
	return lines
}

func TestPipeGetsChangesButNoRenewals(t *testing.T) {
	s := newStory(t, filter{}, false)
	assert.Empty(t, s.write(2, "one", 2))
	assert.Equal(t, "2026-01-02T12:00:13Z   a/x   one   6h   4s left\n2026-01-02T12:00:17Z   a/x   one   6h   expired 0s ago\n", s.idle(3, 20))
	assert.Equal(t, "2026-01-02T12:00:21Z   a/x   two   6h   on time\n", s.write(21, "two", 21))
	assert.Contains(t, s.send(update{kind: deleted, at: at(22), leases: []*lease{sample("a/x", "two", 21)}}), "deleted")
}

func TestLateRenewalIsMarkedForAMinute(t *testing.T) {
	s := newStory(t, filter{}, false)
	s.idle(1, 11)
	for now := 12; now < 72; now += 2 {
		assert.Empty(t, s.write(now, "one", now))
	}
	assert.Equal(t, "AT RISK: a/x renews late", verdict(s.b, s.b.rows()))
	assert.Contains(t, s.write(72, "one", 72), "on time")
}

func TestNothingExpiresDuringACutOrWhileTheWatchCatchesUp(t *testing.T) {
	s := newStory(t, filter{}, false)
	assert.Contains(t, s.send(update{kind: cut, at: at(3), err: errors.New("down\a")}), `NOT LIVE since 12:00:00 UTC: the watch is disconnected: down\a`)
	assert.Empty(t, s.send(update{kind: cut, at: at(58), err: errors.New("down")}))
	assert.Empty(t, s.send(update{kind: opened, at: at(60)}))
	assert.Empty(t, s.write(60, "one", 2)+s.write(60, "one", 59))
	assert.Equal(t, "2026-01-02T12:01:01Z   watch reconnected\n", s.idle(61, 62))
	assert.Empty(t, s.idle(200, 200)+s.write(200, "one", 199)+s.idle(201, 202), "nor after the process was suspended")
}

func TestClockOfAHolderIsCorrected(t *testing.T) {
	for _, ahead := range []int{-600, 600} {
		s := newStory(t, filter{}, false)
		s.write(2, "two", 2+ahead)
		s.write(4, "two", 4+ahead)
		assert.Contains(t, s.idle(5, 20), "12:00:19Z   a/x   two   6h   expired 0s ago")
	}
}

func TestLeasesEnterAndLeaveTheFilter(t *testing.T) {
	s := newStory(t, filter{expired: true}, true)
	assert.Empty(t, s.idle(1, 14))
	assert.Contains(t, s.idle(15, 15), `"state":"expired"}`)
	assert.Contains(t, s.write(16, "two", 16), `"state":"held","deleted":true}`)
	assert.Empty(t, s.write(17, "two", 17))
}
