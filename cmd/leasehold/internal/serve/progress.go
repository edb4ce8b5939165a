package serve

import (
	"fmt"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/process"
)

// progressCheck returns the check for systemd's watchdog. A node is stuck if it has applied none of the entries that were committed
// at the previous check. A node without a leader never is: a restart does not bring back a quorum.
func progressCheck(summary func() cluster.Status) process.Check {
	var previous cluster.Status
	return func() (string, error) {
		current := summary()
		stuck := current.Leader != "" && current.AppliedIndex == previous.AppliedIndex && current.AppliedIndex < previous.CommitIndex
		previous = current
		switch {
		case stuck:
			return "", fmt.Errorf("committed entries are not being applied: commit index %d, applied index %d", current.CommitIndex, current.AppliedIndex)
		case current.Ready:
			return current.Role + ", ready", nil
		}
		return current.Role + ", " + current.NotReady, nil
	}
}
