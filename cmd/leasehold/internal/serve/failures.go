package serve

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

// taskChecks maps each admin.Failure.Task that a node runs to a function that returns why it is failing now. No function may wait for a disk.
type taskChecks map[string]func() error

// failures returns the tasks that are failing, sorted by name.
func (c taskChecks) failures() (all []admin.Failure) {
	for _, task := range slices.Sorted(maps.Keys(c)) {
		if err := c[task](); err != nil {
			all = append(all, admin.Failure{Task: task, Reason: err.Error()})
		}
	}
	return all
}

// failureLasts is how long a failure counts if no attempt follows it. That is the window of the alert LeaseholdSnapshotFailing. A failing task
// retries much sooner, unless the attempt has become needless, as for a follower that caught up without the snapshot.
const failureLasts = 2 * time.Minute

// lastAttempt holds the result of a task's most recent attempt.
type lastAttempt struct {
	mu  sync.Mutex // guards what follows
	err error
	at  time.Time
}

func (a *lastAttempt) record(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.err, a.at = err, time.Now()
}

// failure returns the error of the last attempt, unless that is older than failureLasts.
func (a *lastAttempt) failure() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.at) >= failureLasts {
		return nil
	}
	return a.err
}
