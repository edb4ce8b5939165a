package snapshotter

import (
	"context"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
)

type testDisk struct{ free, redundant int64 }

func (d *testDisk) Available() int64 { return d.free }
func (d *testDisk) Covered() uint64  { return 0 }
func (d *testDisk) Reclaim() error {
	d.free, d.redundant = d.free+d.redundant, 0
	return nil
}

// attempts returns the simulated seconds at which snapshots are attempted after applied bytes of log. The first failures fail.
func attempts(t *testing.T, disk *testDisk, applied int64, failures int) (seconds []int) {
	synctest.Test(t, func(t *testing.T) {
		s := &Snapshotter{Store: raft.NewInmemSnapshotStore(), Log: raft.NewInmemStore(), Disk: disk, Logger: hclog.NewNullLogger(), SnapshotBytes: 64 << 20}
		s.bytes.Store(applied)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		start := time.Now()
		s.run(ctx, func() error {
			if seconds = append(seconds, int(time.Since(start).Seconds())); len(seconds) <= failures {
				return syscall.ENOSPC
			}
			return nil
		})
	})
	return seconds
}

func TestAFailedSnapshotIsRetriedWithBackoff(t *testing.T) {
	assert.Equal(t, []int{1, 2, 4, 8, 16, 32, 48}, attempts(t, &testDisk{free: 1 << 30}, 64<<20, 6))
}

func TestLowSpaceBringsASnapshotForwardUnlessRedundantDataFreesEnough(t *testing.T) {
	assert.Len(t, attempts(t, &testDisk{free: 40 << 20}, 10<<20, 0), 1)
	assert.Empty(t, attempts(t, &testDisk{free: 40 << 20, redundant: 64 << 20}, 10<<20, 0))
	assert.Empty(t, attempts(t, &testDisk{free: 10 << 20}, 1<<20, 0), "too little log to free a segment")
}

func TestRedundantDataIsKeptWhileThereIsSpace(t *testing.T) {
	disk := &testDisk{free: 1 << 30, redundant: 1}
	attempts(t, disk, 64<<20, 0)
	assert.NotZero(t, disk.redundant)
}
