package leases

import (
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
	"github.com/leasehold/leasehold/cmd/internal/leasestate"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	leaseapi "github.com/leasehold/leasehold/httpapi/kinds/lease"
)

// recentFailure is how long a failed run is reported although the Lease is held again, as it mostly is in a crash loop.
const recentFailure = 10 * time.Minute

// lastRunIsLatest reports whether the Lease has a record, and nobody has acquired it since.
func (l *lease) lastRunIsLatest() bool { return l.version().IsLatest(l.lastRun) }

func (r row) result() leasestate.Result { return r.version().LastResult(r.state, r.lastRun) }

// failed reports whether the Lease was last released by a run that failed.
func (r row) failed() bool { return r.holder == "" && r.result() == leasestate.RunFailed }

// stopped reports whether the Lease was last released by a run that was asked to stop.
func (r row) stopped() bool {
	return r.holder == "" && r.result() == leasestate.RunStopped
}

// finished reports whether the Lease needs no holder, because it belongs to a job whose latest run succeeded.
func (r row) finished() bool {
	return r.holder == "" && r.result() == leasestate.RunSucceeded && !r.outage()
}

// restarted reports whether the Lease is held after a recent failure.
func (r row) restarted(now time.Time) bool {
	return !r.vacant() && r.result() == leasestate.RunFailed && now.Add(r.clock.Ahead).Sub(r.lastRun.Finished.Time).Abs() < recentFailure
}

// isJob reports whether the Lease belongs to something that runs and ends. A service under leasehold lock records its runs too.
func (l *lease) isJob() bool {
	return l.lastRun != nil || l.once != "" || len(l.unkillable) > 0 || l.monitor == leaseapi.MonitorJob
}

// lacksResult reports whether r is the Lease of a job that was released without a record.
func (r row) lacksResult() bool {
	return r.isJob() && r.result() == leasestate.RunUnknown && !r.outage() && !r.version().Touched().IsZero()
}

// runVerdict returns the first line for a Lease that its last run has released.
func runVerdict(b *board, r row) string {
	run := *r.lastRun
	text := fmt.Sprintf("the last run, %s ago on %s, %s", span(b.asOf.Sub(run.Finished.Time)), printable.Line(run.Host), result(run))
	switch {
	case r.failed():
		return "FAILED: " + text
	case r.stopped():
		return "STOPPED: " + text
	case r.outage():
		return "NO HOLDER: " + text
	case run.Terminated:
		return "WARNING: " + text
	}
	return "healthy: " + text
}

func result(run lastrun.Run) string {
	switch {
	case run.LeaseLost:
		return "lost the Lease and was terminated"
	case run.Stopped:
		return fmt.Sprintf("was asked to stop and exited with status %d", run.ExitStatus)
	case run.Terminated:
		return fmt.Sprintf("exited with status %d, but left processes that were terminated", run.ExitStatus)
	case run.ExitStatus == 0:
		return "succeeded"
	}
	return fmt.Sprintf("exited with status %d", run.ExitStatus)
}

// runs describes how each row is monitored, and what leasehold lock has recorded in it. It says so if a later run has left no result,
// because the record would otherwise pass for that run's.
func runs(rows []row) string {
	var text strings.Builder
	field := func(name, format string, args ...any) {
		fmt.Fprintf(&text, "%-16s%s\n", name+":", printable.Line(fmt.Sprintf(format, args...)))
	}
	for _, r := range rows {
		if !r.isJob() && r.monitor == "" {
			continue
		}
		if text.WriteString("\n"); len(rows) > 1 {
			field("Lease", "%s", r.key)
		}
		if r.monitor != "" {
			field("Monitored", "%s (label %s)", expectation(r.monitor), leaseapi.MonitorLabel)
		}
		if r.once != "" {
			field("Once key", "%s", r.once)
		}
		switch {
		case !r.isJob() || r.since.IsZero() || r.lastRunIsLatest():
		case r.holder == leaseapi.Placeholder:
			field("Last run", "started %s, and was evicted from the Lease before it recorded a result", stamp(r.since))
		case r.rank == free:
			field("Last run", "recorded no result, and the Lease was released or cleared")
		case r.rank.isExpired():
			field("Last run", "started %s on %s, and stopped renewing the Lease before it recorded a result", stamp(r.since), r.shortHolder)
		case r.state == leasestate.Unknown:
			field("Last run", "started %s on %s, and may still be running", stamp(r.since), r.shortHolder)
		default:
			field("Running", "since %s on %s", stamp(r.since), r.shortHolder)
		}
		if len(r.unkillable) > 0 {
			field("Cannot kill", "%s on %s", r.unkillable, r.shortHolder)
		}
		if run := r.lastRun; run != nil {
			name := "Last run"
			if !r.lastRunIsLatest() {
				name = "Earlier run"
			}
			field(name, "%s", result(*run))
			field("  Host", "%s", run.Host)
			field("  Started", "%s", stamp(run.Started.Time))
			field("  Finished", "%s, after %s", stamp(run.Finished.Time), span(run.Finished.Sub(run.Started.Time)))
			field("  Exit status", "%d", run.ExitStatus)
		}
	}
	return text.String()
}

func expectation(m leaseapi.Monitoring) string {
	switch m {
	case leaseapi.MonitorHolder:
		return "must always have a holder"
	case leaseapi.MonitorJob:
		return "as a job, which needs no holder between runs"
	}
	return "no"
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 MST") }
