package segmentlog

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSealedSegmentsKeepNoWriteBuffers(t *testing.T) {
	const segments, bufferBytes = 16, 64 << 10 // the library's smallest buffer
	for name, seal := range map[string]func(*disk){
		"full": func(d *disk) { d.append(testSegment) },
		"truncated": func(d *disk) {
			d.append(1)
			d.store(d.next(), 1)
			require.NoError(d.t, d.DeleteRange(d.next(), d.next()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDisk(t, t.TempDir())
			defer d.Close()
			d.append(1)
			before := liveHeap()
			for range segments {
				seal(d)
			}
			d.check()
			assert.Less(t, liveHeap()-before, int64(segments*bufferBytes/2))
		})
	}
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // a sync.Pool is empty after two collections
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
