package leasestate

import "github.com/leasehold/leasehold/cmd/internal/lastrun"

// Result says how a run ended. The values are those of the metrics and the log.
type Result string

const (
	RunSucceeded Result = "succeeded"
	RunFailed    Result = "failed"
	RunStopped   Result = "stopped"
	RunExpired   Result = "expired" // its holder stopped renewing or was evicted, without a record
	RunUnknown   Result = "unknown" // the Lease is free without a record
)

// ResultOf returns the result in a record.
func ResultOf(run *lastrun.Run) Result {
	switch {
	case run.Failed():
		return RunFailed
	case run.Stopped:
		return RunStopped
	}
	return RunSucceeded
}

// IsLatest reports whether a record, which may be nil, is of the run that acquired the Lease last.
func (v Version) IsLatest(run *lastrun.Run) bool {
	return run != nil && run.Started.Time.Equal(v.Acquired)
}

// LastResult returns the result of the last run that has ended, as far as the Lease tells, or "" during the first run. run may be nil.
func (v Version) LastResult(state State, run *lastrun.Run) Result {
	switch {
	case v.IsLatest(run), run != nil && !state.Vacant():
		return ResultOf(run)
	case !state.Vacant():
		return ""
	case v.HasHolder:
		return RunExpired
	}
	return RunUnknown
}
