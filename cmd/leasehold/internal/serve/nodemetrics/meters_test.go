package nodemetrics

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestMetersCountWhatTheyAreTold(t *testing.T) {
	m := NewMeters()
	node := m.Reporters()
	node.Stored(5, 2*time.Millisecond)
	node.Entry(3)
	node.Again(2)
	node.Again(1)
	assert.Equal(t, map[string]float64{"leasehold_log_store_duration_seconds": 1, "leasehold_log_store_entries": 1, "leasehold_entry_commands": 1, "leasehold_session_retries_total": 3, "leasehold_snapshot_failures_total": 0}, families(t, m))
}
