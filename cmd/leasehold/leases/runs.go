package leases

import (
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/lastrun"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
)

// lastRunIsLatest reports whether the Lease has a record, and nobody has acquired it since.
func (l *lease) lastRunIsLatest() bool {
	return l.lastRun != nil && l.lastRun.Started.Time.Equal(l.since)
}

// failed reports whether the Lease was last released by a run that failed.
func (r row) failed() bool { return r.holder == "" && r.lastRunIsLatest() && r.lastRun.ExitStatus != 0 }

// lacksResult reports whether r is the Lease of a job whose last holder has gone without a record.
func (r row) lacksResult() bool {
	return (r.lastRun != nil || r.once != "") && (r.rank == free || r.rank.isExpired()) && !r.lastRunIsLatest()
}

// runVerdict returns the first line for a job that is not running.
func runVerdict(b *board, run lastrun.Run) string {
	text := fmt.Sprintf("the last run, %s ago on %s, %s", span(b.asOf.Sub(run.Finished.Time)), printable.Line(run.Host), result(run))
	switch {
	case run.ExitStatus != 0:
		return "FAILED: " + text
	case run.Terminated:
		return "WARNING: " + text
	}
	return "healthy: " + text
}

func result(run lastrun.Run) string {
	switch {
	case run.LeaseLost:
		return "lost the Lease and was terminated"
	case run.Terminated:
		return fmt.Sprintf("exited with status %d, but left processes that were terminated", run.ExitStatus)
	case run.ExitStatus == 0:
		return "succeeded"
	}
	return fmt.Sprintf("exited with status %d", run.ExitStatus)
}

// runs describes what leasehold lock has recorded in each row. It says so if a later run has left no result, because the record would
// otherwise pass for that run's.
func runs(rows []row) string {
	var text strings.Builder
	field := func(name, format string, args ...any) {
		fmt.Fprintf(&text, "%-16s%s\n", name+":", printable.Line(fmt.Sprintf(format, args...)))
	}
	for _, r := range rows {
		if r.lastRun == nil && r.once == "" && len(r.unkillable) == 0 {
			continue
		}
		if text.WriteString("\n"); len(rows) > 1 {
			field("Lease", "%s", r.key)
		}
		if r.once != "" {
			field("Once key", "%s", r.once)
		}
		switch {
		case r.since.IsZero() || r.lastRunIsLatest():
		case r.rank == free:
			field("Last run", "released the Lease at %s, and recorded no result", stamp(r.renewed))
		case r.rank.isExpired():
			field("Last run", "started %s on %s, and stopped renewing without a result", stamp(r.since), r.shortHolder)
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

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 MST") }
