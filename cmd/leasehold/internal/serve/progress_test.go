package serve

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster"
)

func TestANodeIsStuckOnlyIfItHasALeaderAndAppliesNothing(t *testing.T) {
	var status cluster.Status
	check := progressCheck(func() cluster.Status { return status })
	for _, step := range []struct {
		name, leader       string
		committed, applied uint64
		stuck              bool
	}{
		{"waits for the others", "", 0, 0, false},
		{"has caught up", "n2", 5, 5, false},
		{"is idle", "n2", 5, 5, false},
		{"has just got entries", "n2", 9, 5, false},
		{"applies slowly", "n2", 9, 6, false},
		{"applies nothing", "n2", 9, 6, true},
		{"has lost the quorum", "", 9, 6, false},
		{"applies again", "n2", 9, 7, false},
	} {
		status = cluster.Status{Leader: step.leader, CommitIndex: step.committed, AppliedIndex: step.applied}
		_, err := check()
		assert.Equal(t, step.stuck, err != nil, step.name)
	}
}
