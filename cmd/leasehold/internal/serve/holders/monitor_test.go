package holders

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
	"github.com/leasehold/leasehold/fsm"
)

func TestEachChangeOfHolderIsLoggedAndCounted(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.hold("x", "")
		n.hold("x", "a")
		time.Sleep(2 * time.Second)
		n.hold("x", "a")
		n.hold("x", "b")
		time.Sleep(16 * time.Second)
		n.hold("x", "c")
		n.put("x", coordinationv1.LeaseSpec{})
		n.Apply(fsm.Command{Op: fsm.OpDelete, Key: keyOf("x")})
		n.hold("x", "d")
		n.Apply(fsm.Command{Op: fsm.OpCreate, Key: fsm.Key{Resource: "leasecandidates", Name: "x"}, Object: n.State().Get(keyOf("x")).Data})
		n.Apply(fsm.Command{Op: fsm.OpDelete, Key: keyOf("x")})
		assert.Equal(t, []string{
			`lease="ns/x" reason=acquired previous_holder="" holder="a" token=1002`,
			`lease="ns/x" reason=replaced previous_holder="a" holder="b" token=1004 last_renewal=2000-01-01T00:00:02.000Z`,
			`lease="ns/x" reason=expired previous_holder="b" holder="c" token=1005 last_renewal=2000-01-01T00:00:02.000Z`,
			`lease="ns/x" reason=released previous_holder="c" holder="" token=1006 last_renewal=2000-01-01T00:00:18.000Z`,
			`lease="ns/x" reason=acquired previous_holder="" holder="d" token=1008`,
			`lease="ns/x" reason=deleted previous_holder="d" holder="" token=1010 last_renewal=2000-01-01T00:00:18.000Z`,
		}, n.lines())
		assert.Equal(t, map[string]int{"acquired": 2, "replaced": 1, "expired": 1, "released": 1, "deleted": 1}, n.metric("lease_holder_changes_total"))
	})
}

func TestReasonOfATakeover(t *testing.T) {
	const s, unchanged = time.Second, time.Duration(-1)
	for name, c := range map[string]struct {
		previousClock, nextClock, silence time.Duration
		nodeIsDown                        bool
		want                              string
	}{
		"the previous holder's clock is ahead": {previousClock: time.Hour, silence: 16 * s, want: "expired"},
		"the new holder's clock is ahead":      {nextClock: time.Hour, silence: 14 * s, want: "replaced"},
		"the new holder's clock is behind":     {nextClock: -time.Hour, silence: 16 * s, want: "expired"},
		"an expired Lease was edited":          {previousClock: -time.Hour, want: "expired"},
		"a patch of a valid Lease":             {nextClock: unchanged, silence: 14 * s, want: "replaced"},
		"a patch of an expired Lease":          {nextClock: unchanged, silence: 16 * s, want: "expired"},
		"late, and valid then":                 {nodeIsDown: true, silence: 12 * s, want: "replaced"},
		"late, and within a clock's error":     {nodeIsDown: true, previousClock: s / 2, silence: 15 * s, want: "unknown"},
		"late, and expired then":               {nodeIsDown: true, silence: 16 * s, want: "expired"},
		"late, without a timestamp":            {nodeIsDown: true, nextClock: unchanged, want: "unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			withNode(t, func(t *testing.T, n *testNode) {
				stamp := time.Now().Add(c.previousClock)
				n.holdAt("x", "a", stamp)
				if c.nodeIsDown {
					n.stop()
				}
				time.Sleep(c.silence)
				if c.nextClock != unchanged {
					stamp = time.Now().Add(c.nextClock)
				}
				n.holdAt("x", "b", stamp)
				if c.nodeIsDown {
					time.Sleep(time.Minute)
					n.start()
				}
				assert.Contains(t, n.lines()[1], "reason="+c.want)
			})
		})
	}
}

// The node reads a busy history up to readInterval after each write, so the test tries each phase.
func TestATakeoverAtTheExpiryIsNoReplacementWhateverTheHoldersClock(t *testing.T) {
	for _, ahead := range []time.Duration{0, time.Second / 2, 10 * time.Second} {
		for silence, want := range map[time.Duration]reason{15 * time.Second: expired, 14400 * time.Millisecond: replaced} {
			withNode(t, func(t *testing.T, n *testNode) {
				const step = 30 * time.Millisecond
				for i := range int(silence/step) + 20 {
					if n.hold("busy", "a"); i < 20 {
						n.holdAt(strconv.Itoa(i), "a", time.Now().Add(ahead))
					} else if i -= int(silence / step); i >= 0 {
						n.hold(strconv.Itoa(i), "b")
					}
					time.Sleep(step)
				}
				assert.Equal(t, map[string]int{"acquired": 21, string(want): 20}, n.metric("lease_holder_changes_total"), "%v ahead", ahead)
			})
		}
	}
}

func TestAHolderThatRenewsAfterItsExpiryIsLogged(t *testing.T) {
	for _, ahead := range []time.Duration{0, time.Hour, -time.Hour} {
		withNode(t, func(t *testing.T, n *testNode) {
			n.holdAt("x", "a", time.Now().Add(ahead))
			time.Sleep(15 * time.Second)
			last := time.Now().Add(ahead)
			n.holdAt("x", "a", last)
			time.Sleep(15 * time.Second)
			n.edit("x", labeled("false"))
			time.Sleep(time.Second)
			n.holdAt("x", "a", time.Now().Add(ahead))
			assert.Equal(t, []string{`lease="ns/x" reason=resumed previous_holder="a" holder="a" token=1004 last_renewal=` + last.UTC().Format(timeFormat)}, n.lines()[1:])
		})
	}
}

func TestAFleetThatResumesIsLoggedAndDoesNotHideAFailover(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		for range 2 {
			time.Sleep(10 * time.Minute)
			n.lines()
			for i := range commonBurst + reserveBurst {
				n.hold(strconv.Itoa(i), "host")
			}
		}
		n.hold("0", "other")
		lines := n.lines()
		assert.InDelta(t, commonBurst+reserveBurst-resumedFloor, strings.Count(strings.Join(lines, "\n"), "reason=resumed"), commonRate)
		assert.Contains(t, strings.Join(lines[len(lines)-2:], "\n"), `holder="other"`)
	})
}

func TestTheResultOfARunIsLoggedAndOnlyFailuresCountAsFlapping(t *testing.T) {
	for want, c := range map[string]struct {
		run   lastrun.Run
		flaps bool
	}{
		"result=succeeded exit_status=0":                {lastrun.Run{}, false},
		"result=stopped exit_status=143":                {lastrun.Run{ExitStatus: 143, Stopped: true}, false},
		"result=failed exit_status=143":                 {lastrun.Run{ExitStatus: 143, Host: "a\nb"}, true},
		"result=failed exit_status=124 lease_lost=true": {lastrun.Run{ExitStatus: 124, LeaseLost: true}, true},
	} {
		withNode(t, func(t *testing.T, n *testNode) {
			for range 40 {
				n.edit("x", acquiredBy("a"))
				n.edit("x", finished(c.run))
				assert.Regexp(t, `^.* token=\d+\n.*reason=released .*Z `+want+"$", strings.Join(n.lines(), "\n"))
			}
			n.edit("x", acquiredBy("client-go"))
			n.edit("x", func(l *coordinationv1.Lease) { l.Spec.HolderIdentity = nil })
			assert.NotContains(t, n.lines()[1], "result", "the record is that of an earlier run")
			assert.Equal(t, map[bool]int{true: 40}[c.flaps], n.metric("lease_recent_takeovers")["ns/x"], want)
		})
	}
}

func TestResumingCountsAsFlappingOnlyIfTheLeaseMustHaveAHolder(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		for range 6 {
			for _, value := range []string{"true", "job", "false"} {
				n.edit(value, labeled(value), acquiredBy("a"))
			}
			time.Sleep(time.Minute)
		}
		assert.Equal(t, map[string]int{"ns/true": 5}, n.metric("lease_recent_takeovers"))
	})
}

func TestALeaseWithoutADurationNeverExpires(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.put("x", coordinationv1.LeaseSpec{HolderIdentity: new("a")})
		n.hold("x", "b")
		assert.Equal(t, `lease="ns/x" reason=replaced previous_holder="a" holder="b" token=1002`, n.lines()[1])
	})
}

func TestARenewalAllocatesNothing(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.edit("x", labeled("true"), acquiredBy("a"))
		n.lines()
		n.edit("x", acquiredBy("a"))
		n.stop()
		events, _, err := n.History().After(1001, 1)
		require.NoError(t, err)
		assert.Zero(t, testing.AllocsPerRun(100, func() { n.monitor.follow(&events[0], observation{now: time.Now()}, nil) }))
	})
}

func TestHoldersAreQuotedAndShortened(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.hold("x", "a\" token=1\n\x1b")
		n.hold("y", strings.Repeat("€", 100_000))
		assert.Equal(t, []string{
			`lease="ns/x" reason=acquired previous_holder="" holder="a\" token=1\n\x1b" token=1001`,
			`lease="ns/y" reason=acquired previous_holder="" holder="` + strings.Repeat("€", 170) + `..." token=1002`,
		}, n.lines())
	})
}

func TestAfterACrashOnlyMissedChangesAreLoggedAndNoneIsCounted(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.hold("x", "a")
		require.Len(t, n.lines(), 1)
		crashed := t.TempDir()
		require.NoError(t, os.CopyFS(crashed, os.DirFS(n.dir)))
		n.stop()
		n.hold("y", "b")
		n.dir = crashed
		n.start()
		assert.Equal(t, []string{`lease="ns/y" reason=acquired previous_holder="" holder="b" token=1002 late=true changed_at=2000-01-01T00:00:00.100Z`}, n.lines())
		assert.Empty(t, n.metric("lease_holder_changes_total"))
	})
}

func TestChangesAreLateAfterAPartition(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.isolated.Store(true)
		time.Sleep(time.Minute)
		n.hold("x", "a")
		n.isolated.Store(false)
		assert.Contains(t, n.lines()[0], "late=true")
		n.hold("x", "b")
		assert.NotContains(t, n.lines()[0], "late")
	})
}

func TestAnyPositionFileReportsNoOldChangeAsNew(t *testing.T) {
	stored, err := os.ReadFile("testdata/holder-log")
	require.NoError(t, err)
	for content, want := range map[string]string{
		string(stored):                  `^\[WARN\].* lines=2 from_token=1002 to_token=1003\n.* token=1004 .*late=true.*$`,
		"":                              `^(.*late=true.*\n?){4}$`,
		strings.Repeat("1002 ", 100):    `^(.*late=true.*\n?){4}$`,
		position{revision: 9999}.line(): `^$`,
	} {
		withNode(t, func(t *testing.T, n *testNode) {
			n.stop()
			for i := range 4 {
				n.hold("x", strconv.Itoa(i))
			}
			require.NoError(t, os.WriteFile(filepath.Join(n.dir, positionFile), []byte(content), 0o600))
			n.start()
			assert.Regexp(t, want, strings.Join(n.lines(), "\n"))
			n.hold("x", "new")
			assert.Len(t, n.lines(), 1)
			assert.Equal(t, position{revision: 1005}, readPosition(filepath.Join(n.dir, positionFile)))
		})
	}
}

func TestAnUnwritablePositionIsReportedOnce(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		require.NoError(t, os.RemoveAll(n.dir))
		n.hold("x", "a")
		assert.Contains(t, n.lines()[1], "failed to write .holder-log")
		n.hold("x", "b")
		assert.Len(t, n.lines(), 1)
	})
}

func TestThePositionIsNotWrittenThroughASymbolicLink(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.stop()
		n.dir = t.TempDir()
		other := filepath.Join(n.dir, "other")
		require.NoError(t, os.WriteFile(other, nil, 0o600))
		require.NoError(t, os.Symlink(other, filepath.Join(n.dir, positionFile)))
		n.start()
		n.hold("x", "a")
		n.lines()
		assert.Zero(t, readPosition(other))
	})
}

func TestAGapInTheHistoryIsReported(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.hold("x", "a")
		n.stop()
		for _, holder := range []string{"b", "c", "d"} {
			n.hold("x", holder)
		}
		n.Apply(fsm.Command{Op: fsm.OpCompact, Revision: 1003})
		n.start()
		assert.Regexp(t, `^.*token=1001\n.*may be missing.* from_token=1002 to_token=1003\n.*token=1004.*$`, strings.Join(n.lines(), "\n"))
	})
}

func TestALiveMigrationReportsOneGap(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.Apply(fsm.Command{Op: fsm.OpLevel, Level: fsm.LevelMove})
		for _, move := range []fsm.Move{{Phase: fsm.Relay}, {Phase: fsm.Relay}, {Phase: fsm.Own, Base: 5000}} {
			require.Equal(t, fsm.Accepted, n.Apply(fsm.MoveCommand(n.State().Revision(), move, nil)).Outcome)
			time.Sleep(time.Second)
		}
		n.hold("x", "a")
		assert.Regexp(t, `^.*may be missing.*\n.*token=5001$`, strings.Join(n.lines(), "\n"))
	})
}

func TestBusyLocksAreLimitedAndDoNotHideAFailover(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.hold("scheduler", "a")
		for i := range 10_000 {
			n.hold("busy", strconv.Itoa(i))
			n.hold(fmt.Sprint("unique-", i), "job")
		}
		n.hold("scheduler", "b")
		lines := n.lines()
		require.Equal(t, commonBurst+reserveShare+1, len(lines))
		assert.Contains(t, lines[len(lines)-1], `lease="ns/scheduler" reason=replaced`)
		time.Sleep(reportInterval + idleInterval)
		assert.Equal(t, []string{fmt.Sprintf("[WARN]  dropped log lines because holders change too often: lines=%d from_token=3001 to_token=21002", 20_002-len(lines))}, n.lines())
		assert.Equal(t, map[string]int{"acquired": 10_002, "replaced": 10_000}, n.metric("lease_holder_changes_total"))
	})
}

func TestOnlyRepeatedTakeoversOfOneLeaseCountAsFlapping(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		for i := range 7 {
			n.hold("leader", strconv.Itoa(i))
			n.hold("no label value \xff", strconv.Itoa(i))
			n.hold("cron", strconv.Itoa(i))
			n.hold("cron", "")
			n.store(&coordinationv1.Lease{
				ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "restarted", Labels: map[string]string{"apiserver.kubernetes.io/identity": "kube-apiserver"}},
				Spec:       coordinationv1.LeaseSpec{HolderIdentity: new(strconv.Itoa(i))},
			})
			n.hold(fmt.Sprint("once-", i), "a")
			n.hold(fmt.Sprint("once-", i), "b")
			time.Sleep(time.Minute)
		}
		assert.Equal(t, map[string]int{"ns/leader": 6}, n.metric("lease_recent_takeovers"))
		time.Sleep(25 * time.Minute)
		assert.Equal(t, map[string]int{"ns/leader": 4}, n.metric("lease_recent_takeovers"))
		time.Sleep(5 * time.Minute)
		assert.Empty(t, n.metric("lease_recent_takeovers"))
	})
}

func TestTakeoversHaveBoundedSeriesAndMemory(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		for i := range 100 {
			n.hold("worst", strconv.Itoa(i))
		}
		for i := range 8 * maxTracked {
			n.hold(strconv.Itoa(i/6), strconv.Itoa(i))
		}
		series := n.metric("lease_recent_takeovers")
		assert.Len(t, series, maxSeries)
		assert.Equal(t, maxTakeovers, series["ns/worst"])
		assert.LessOrEqual(t, len(n.monitor.takeovers), maxTracked)
	})
}

func TestEachRecentlyExpiredLeaseCountsOnce(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.holdAt("abandoned", "a", time.Now().Add(-time.Hour))
		n.holdAt("revived", "a", time.Now().Add(-time.Hour))
		n.hold("dead", "a")
		n.hold("cron", "a")
		n.hold("cron", "")
		for i := range 3 {
			n.hold("flapping", strconv.Itoa(i))
			n.hold("failed-over", "a")
			time.Sleep(20 * time.Second)
		}
		n.hold("failed-over", "b")
		n.hold("revived", "b")
		assert.Equal(t, 3, n.metric("recently_expired_leases")[""])
		assert.Equal(t, 4, n.metric("active_leases")[""])
		time.Sleep(expiryWindow + time.Minute)
		assert.Empty(t, n.metric("recently_expired_leases"))
	})
}

func TestTheScanOfAScrapeAlsoCountsLeasesByNamespace(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.edit("a/abandoned", acquiredBy("x"))
		n.edit("a/released", acquiredBy(""))
		n.edit("c/timeless", func(l *coordinationv1.Lease) { l.Spec.HolderIdentity = new("x") })
		time.Sleep(time.Hour)
		n.edit("b/taken-over", acquiredBy("y"))
		time.Sleep(time.Minute)
		n.edit("b/taken-over", acquiredBy("z"))
		time.Sleep(time.Minute)
		n.edit("b/held", acquiredBy("x"))
		n.series("active_leases")
		n.edit("d/after-the-scan")
		stored, expired := n.monitor.CountLeases()
		assert.Equal(t, map[string]int{"a": 2, "b": 2, "c": 1}, stored)
		assert.Equal(t, map[string]int{"a": 1, "b": 1}, expired)
	})
}
