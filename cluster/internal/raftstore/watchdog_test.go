package raftstore

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
)

func TestReadinessNamesTheCallThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var muted []bool
		dog := NewWatchdog(time.Second, func(m bool) { muted = append(muted, m) }, hclog.NewNullLogger())
		first := dog.Watch("write log entries")
		time.Sleep(time.Second / 2)
		second := dog.Watch("write LastVote")
		synctest.Wait()
		require.NoError(t, dog.Ready())
		time.Sleep(3 * time.Second)
		synctest.Wait()
		require.ErrorContains(t, dog.Ready(), "write log entries has not returned for 3.5s")
		first()
		require.ErrorContains(t, dog.Ready(), "write LastVote has not returned for 3s")
		require.Equal(t, []bool{true}, muted)
		second()
		require.NoError(t, dog.Ready())
		require.Equal(t, []bool{true, false}, muted)
		time.Sleep(time.Hour)
	})
}

func TestTheWatchdogTellsASlowDiskFromAHungOne(t *testing.T) {
	const hangs, never = 60_000, 0
	const entries, vote = "write log entries", "write " + keyVote
	type call struct {
		operation string
		from, to  time.Duration // simulated milliseconds
	}
	for name, test := range map[string]struct {
		calls []call
		muted time.Duration
	}{
		"slow append":                   {[]call{{entries, 0, 1050}}, never},
		"slow vote":                     {[]call{{vote, 0, 2100}}, never},
		"queued transactions":           {[]call{{vote, 0, 2100}, {vote, 1, 4200}, {vote, 2, 6300}}, never},
		"append behind transactions":    {[]call{{vote, 0, 2100}, {vote, 2101, 4200}, {entries, 1, 5250}}, never},
		"nested transactions":           {[]call{{"delete log entries", 0, 5300}, {vote, 1050, 3150}, {vote, 3151, 5250}}, never},
		"hung append":                   {[]call{{entries, 0, hangs}}, 1200},
		"hung read":                     {[]call{{"read log entry", 0, hangs}, {entries, 1000, hangs}}, 1200},
		"hung vote":                     {[]call{{vote, 0, hangs}, {entries, 2000, hangs}}, 2400},
		"hung append after a slow vote": {[]call{{vote, 0, 2000}, {entries, 1900, hangs}}, 3200},
		"hung append, fast votes":       {[]call{{entries, 0, hangs}, {vote, 500, 510}, {vote, 1205, 1215}}, 1220},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, muted := time.Now(), time.Duration(never)
				dog := NewWatchdog(time.Second, func(mute bool) {
					if mute {
						muted = time.Since(began)
					}
				}, hclog.NewNullLogger())
				var calls sync.WaitGroup
				for _, c := range test.calls {
					calls.Go(func() {
						time.Sleep(c.from * time.Millisecond)
						defer dog.Watch(c.operation)()
						time.Sleep((c.to - c.from) * time.Millisecond)
					})
				}
				calls.Wait()
				require.Equal(t, test.muted*time.Millisecond, muted)
			})
		})
	}
}

func TestCallsWithManyFsyncsAreWatchedStepByStep(t *testing.T) {
	var steps []string
	s, err := Options{WatchStep: func(operation string) func() {
		step, _, _ := strings.Cut(operation, " in ")
		return func() { steps = append(steps, step) }
	}}.Open(t.TempDir(), nil, func(err error) { t.Error(err) }, hclog.NewNullLogger())
	require.NoError(t, err)
	defer s.Close()
	fillStores(t, s, 1, 5)
	steps = nil
	require.NoError(t, s.Log.DeleteRange(4, 5))
	require.NoError(t, s.Stable.Set([]byte(KeyPeers), []byte("{}")))
	require.Equal(t, []string{
		"create a segment", "write " + keySegments + sumSuffix, "write " + keySegments, "write " + KeyPeers + sumSuffix, "write " + KeyPeers,
	}, steps)
}
