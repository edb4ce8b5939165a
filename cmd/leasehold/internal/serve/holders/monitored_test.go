package holders

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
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

func TestOnlyLabeledLeasesSayWhetherTheyHaveAHolder(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		died := time.Now()
		n.edit("dead", acquiredBy("a"))
		time.Sleep(25 * time.Hour)
		n.edit("dead", labeled("true"))
		n.edit("held", labeled("true"), acquiredBy("a"))
		n.edit("released", labeled("true"), acquiredBy(""))
		n.edit("typo", labeled("ture"))
		n.edit("job", labeled("job"))
		n.edit("off", labeled("false"))
		n.edit("other", acquiredBy(""))
		assert.Equal(t, map[string]int{"ns/dead true": 0, "ns/held true": 1, "ns/released true": 0, "ns/typo true": 0, "ns/job job": 0}, n.series("lease_has_holder"))
		assert.EqualValues(t, died.Unix(), n.series("lease_last_renewal_timestamp_seconds")["ns/dead true"])
		assert.Equal(t, 5, n.series("monitored_leases")[""])
		assert.Empty(t, n.metric("monitored_leases_omitted"))
	})
}

func TestAWrongClockNeitherHidesNorInventsAHolder(t *testing.T) {
	for _, ahead := range []time.Duration{time.Hour, -time.Hour} {
		withNode(t, func(t *testing.T, n *testNode) {
			for range 2 {
				time.Sleep(2 * time.Second)
				n.edit("x", labeled("true"), acquiredBy("a"), func(l *coordinationv1.Lease) {
					l.Spec.AcquireTime, l.Spec.RenewTime = nil, &metav1.MicroTime{Time: time.Now().Add(ahead)}
				})
			}
			renewed := time.Now()
			assert.Equal(t, 1, n.series("lease_has_holder")["ns/x true"], ahead)
			time.Sleep(10 * time.Second)
			n.edit("x", func(l *coordinationv1.Lease) { l.Labels["other"] = "is no renewal" })
			assert.InDelta(t, renewed.Unix(), n.series("lease_last_renewal_timestamp_seconds")["ns/x true"], 1)
			time.Sleep(4 * time.Second)
			assert.Equal(t, map[string]int{"ns/x true": 0}, n.series("lease_has_holder"), ahead)
			n.stop()
			n.start()
			assert.Equal(t, map[string]int{"ns/x true": 0}, n.series("lease_has_holder"), "after a restart")
		})
	}
}

func TestOnlyARenewalThatIsSeenAtOnceShowsThatAClockIsBehind(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.edit("renewed", labeled("true"), acquiredBy("a"))
		n.edit("restored", labeled("true"))
		n.stop()
		time.Sleep(time.Second)
		n.edit("renewed", acquiredBy("a"))
		time.Sleep(time.Minute)
		n.start()
		n.edit("restored", acquiredBy("a"), func(l *coordinationv1.Lease) { l.Spec.RenewTime.Time = time.Now().Add(-time.Hour) })
		assert.Equal(t, map[string]int{"ns/renewed true": 0, "ns/restored true": 0}, n.series("lease_has_holder"))
	})
}

func TestAHolderIsNotJudgedByTheClockOfItsPredecessor(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.edit("x", labeled("true"))
		n.edit("x", acquiredBy("a"), func(l *coordinationv1.Lease) { l.Spec.RenewTime.Time = time.Now().Add(time.Hour) })
		n.edit("x", acquiredBy("b"))
		assert.Equal(t, map[string]int{"ns/x true": 1}, n.series("lease_has_holder"))
	})
}

func TestTheLastRunOfAJobIsByTheNodesClock(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		for _, holder := range []string{"a", "a", ""} {
			time.Sleep(2 * time.Second)
			n.edit("x", labeled("job"), func(l *coordinationv1.Lease) {
				l.Spec.HolderIdentity, l.Spec.RenewTime = &holder, &metav1.MicroTime{Time: time.Now().Add(-3 * time.Hour)}
			})
		}
		assert.InDelta(t, time.Now().Unix(), n.series("lease_last_run_timestamp_seconds")["ns/x job unknown"], 1)
	})
}

func TestAJobReportsTheTimeAndResultOfItsLastRun(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		assertLast := func(result string, at time.Time) {
			t.Helper()
			assert.Equal(t, map[string]int{"ns/x job " + result: int(at.Unix())}, n.series("lease_last_run_timestamp_seconds"))
		}
		n.edit("x", labeled("job"), acquiredBy("a"))
		assert.Empty(t, n.series("lease_last_run_timestamp_seconds"), "the first run has not ended")
		for result, run := range map[string]lastrun.Run{"succeeded": {}, "failed": {ExitStatus: 3}, "stopped": {Stopped: true}} {
			ended := time.Now()
			n.edit("x", finished(run))
			assertLast(result, ended)
			n.edit("x", acquiredBy("a"))
			assertLast(result, ended)
		}
		began := time.Now()
		n.edit("x", acquiredBy("b"))
		time.Sleep(time.Minute)
		assertLast("expired", began)
		n.edit("x", func(l *coordinationv1.Lease) {
			l.Spec.HolderIdentity, l.Annotations[lastrun.Annotation] = nil, `{"host":`
		})
		assertLast("unknown", began)
		began = time.Now()
		n.edit("x", acquiredBy("a"), finished(lastrun.Run{Host: strings.Repeat("a", maxRunBytes)}))
		assertLast("unknown", began)
	})
}

func TestADeletedLeaseStaysMonitoredUntilItIsLabeledAgain(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.edit("x", labeled("true"))
		n.Apply(fsm.Command{Op: fsm.OpDelete, Key: keyOf("x")})
		assert.Equal(t, []string{`[WARN]  a monitored Lease was deleted or lost its label: lease="ns/x" deleted=true token=1002`}, n.lines())
		n.stop()
		n.Apply(fsm.Command{Op: fsm.OpCompact, Revision: 1002})
		n.start()
		assert.Equal(t, map[string]int{"ns/x true": 0}, n.series("lease_has_holder"))

		n.edit("x", acquiredBy("a"))
		assert.Equal(t, map[string]int{"ns/x true": 1}, n.series("lease_has_holder"))
		assert.Equal(t, map[string]int{"ns/x true": 1}, n.series("lease_label_lost"))

		n.edit("x", labeled("false"))
		n.Apply(fsm.Command{Op: fsm.OpDelete, Key: keyOf("x")})
		assert.Empty(t, n.series("lease_has_holder"))
		n.stop()
		n.start()
		assert.Empty(t, n.series("lease_label_lost"))
	})
}

func TestAClientThatOverwritesTheLabelLosesItButAUserMayRemoveIt(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		for _, name := range []string{"overwritten", "removed"} {
			n.edit(name, labeled("job"), acquiredBy("a"))
		}
		time.Sleep(time.Second)
		n.hold("overwritten", "a")
		n.edit("removed", func(l *coordinationv1.Lease) { l.Labels = nil })
		assert.Equal(t, map[string]int{"ns/overwritten job": 1}, n.series("lease_has_holder"))
		assert.Equal(t, map[string]int{"ns/overwritten job": 1}, n.series("lease_label_lost"))
	})
}

func TestStoredLostLabelsAreReadUnlessCorruptOrTooOld(t *testing.T) {
	stored, err := os.ReadFile("testdata/lost-labels")
	require.NoError(t, err)
	old := strings.Replace(string(stored), "2000-01-01T00", "1999-12-24T23", 1)
	for content, want := range map[string]int{string(stored): 1, string(stored[1:]): 0, old: 0} {
		withNode(t, func(t *testing.T, n *testNode) {
			n.stop()
			require.NoError(t, os.WriteFile(filepath.Join(n.dir, lostFile), []byte(content), 0o600))
			n.start()
			assert.Equal(t, want, n.series("lease_label_lost")["ns/x true"], content)
		})
	}
}

func TestSeriesAreBoundedAndLeasesWithoutAHolderComeFirst(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		const count = maxLost + 1
		for i := range count {
			n.edit(fmt.Sprint("a", i), labeled("job"), acquiredBy("a"), finished(lastrun.Run{ExitStatus: i % 2}))
		}
		n.edit("no label value \xff", labeled("true"))
		n.edit("z", labeled("true"))
		series := n.series("lease_has_holder")
		assert.Equal(t, maxMonitored, len(series))
		assert.Contains(t, series, "ns/z true")
		assert.Equal(t, count+2-maxMonitored, n.series("monitored_leases_omitted")[""])

		for i := range count {
			n.Apply(fsm.Command{Op: fsm.OpDelete, Key: keyOf(fmt.Sprint("a", i))})
		}
		assert.Less(t, len(n.lines()), count, "the log is limited too")
		n.Apply(fsm.Command{Op: fsm.OpDelete, Key: keyOf("z")})
		lost := n.series("lease_label_lost")
		assert.Equal(t, maxMonitored, len(lost))
		assert.Contains(t, lost, "ns/z true")
		assert.Equal(t, keptLost+3-maxMonitored, n.series("monitored_leases_omitted")[""])
	})
}

func TestJobsThatNeedAttentionGetSeriesBeforeHealthyOnes(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		for i := range maxMonitored {
			n.edit(fmt.Sprint("a", i), labeled("job"), acquiredBy("a"), finished(lastrun.Run{}))
		}
		n.edit("expired", labeled("job"), acquiredBy("a"))
		time.Sleep(time.Minute)
		n.edit("failed", labeled("job"), acquiredBy("a"), finished(lastrun.Run{ExitStatus: 1}))
		n.edit("stopped", labeled("job"), acquiredBy("a"), finished(lastrun.Run{Stopped: true}))
		n.edit("restarted", labeled("job"), acquiredBy("a"), finished(lastrun.Run{Stopped: true}), acquiredBy("a"))
		n.edit("unlabeled", labeled("job"))
		n.hold("unlabeled", "a")
		series := n.series("lease_has_holder")
		maps.DeleteFunc(series, func(name string, _ int) bool { return strings.HasPrefix(name, "ns/a") })
		assert.Equal(t, map[string]int{"ns/expired job": 0, "ns/failed job": 0, "ns/stopped job": 0, "ns/unlabeled job": 1}, series)
	})
}

func TestAFailedSaveOfTheLostLabelsIsRepeatedWithoutAnotherWrite(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		path := filepath.Join(n.dir, lostFile)
		require.NoError(t, os.Mkdir(path, 0o700)) // no file can replace it
		n.edit("x", labeled("true"))
		n.Apply(fsm.Command{Op: fsm.OpDelete, Key: keyOf("x")})
		time.Sleep(3 * reportInterval)
		assert.Equal(t, 1, strings.Count(strings.Join(n.lines(), "\n"), "failed to write .lost-labels"))

		require.NoError(t, os.Remove(path))
		time.Sleep(2 * reportInterval)
		assert.FileExists(t, path)
		n.stop()
		n.Apply(fsm.Command{Op: fsm.OpCompact, Revision: n.State().Revision()})
		n.start()
		assert.Equal(t, map[string]int{"ns/x true": 1}, n.series("lease_label_lost"))
	})
}

func TestATimeBeyondAnyDurationIsNoProofOfAHolder(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.edit("x", labeled("true"), acquiredBy("a"))
		n.edit("x", func(l *coordinationv1.Lease) { l.Spec.RenewTime.Time = time.Now().AddDate(7000, 0, 0) })
		time.Sleep(time.Minute)
		assert.Equal(t, map[string]int{"ns/x true": 0}, n.series("lease_has_holder"))
	})
}
