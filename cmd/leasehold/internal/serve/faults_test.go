package serve

import (
	"errors"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestManyFaultsTakeMemoryInProportion(t *testing.T) {
	const faults = 20_000
	joined := errors.Join(slices.Repeat([]error{errors.New(`--join: "x" is not host:port`)}, faults)...)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	assert.Len(t, faultsOf(joined), faults)
	runtime.ReadMemStats(&after)
	assert.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(faults*10_000))
}
