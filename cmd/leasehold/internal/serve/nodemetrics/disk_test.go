package nodemetrics

import (
	"io/fs"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cmd/internal/process"
)

func TestDiskMetricsShowTheLastMeasurementAndNeverWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type result struct {
			space diskSpace
			err   error
		}
		results := make(chan result)
		m := newDisk("data", func() (diskSpace, error) { r := <-results; return r.space, r.err })
		defer process.Background(t.Context(), m.Run)()
		defer close(results)
		after := func(r result) map[string]float64 {
			results <- r
			synctest.Wait()
			return families(t, m)
		}

		synctest.Wait()
		assert.Empty(t, families(t, m), "the first measurement hangs")
		assert.Equal(t, map[string]float64{"leasehold_disk_size_bytes": 100, "leasehold_disk_available_bytes": 7},
			after(result{space: diskSpace{size: 100, available: 7}}))
		assert.Empty(t, after(result{err: fs.ErrNotExist}), "the directory is gone")
		assert.Empty(t, after(result{}), "the file system reports no size")
	})
}
