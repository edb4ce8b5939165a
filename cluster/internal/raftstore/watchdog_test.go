package raftstore

import (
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
		time.Sleep(2 * time.Second)
		synctest.Wait()
		require.ErrorContains(t, dog.Ready(), "write log entries has not returned for 2.5s")
		first()
		require.ErrorContains(t, dog.Ready(), "write LastVote has not returned for 2s")
		require.Equal(t, []bool{true}, muted)
		second()
		require.NoError(t, dog.Ready())
		require.Equal(t, []bool{true, false}, muted)
		time.Sleep(time.Hour)
	})
}
