package bench

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCPUAndMemoryAreFoundBehindAnyProcessName(t *testing.T) {
	cpu, pages, err := parseStat("7 (a) b) S 1 7 7 0 -1 4194304 90 0 0 0 120 30 5 6 20 0 9 0 100 5000000 321 0\n")
	require.NoError(t, err)
	assert.Equal(t, 1500*time.Millisecond, cpu)
	assert.EqualValues(t, 321, pages)
}
