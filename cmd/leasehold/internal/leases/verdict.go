package leases

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	leaseapi "github.com/leasehold/leasehold/httpapi/kinds/lease"
)

// verdict returns one sentence about rows, which are b.rows().
func verdict(b *board, rows []row) string {
	var count [ranks]int
	var outages, vacant, restarted, doubtful []row
	named, onTime, failed := b.filter.name != "", 0, 0
	for _, r := range rows {
		count[r.rank]++
		switch {
		case r.outage():
			outages = append(outages, r)
		case r.failed():
			failed++
		case (named || r.monitor == leaseapi.MonitorJob) && r.vacant() && r.rank != unproven && !r.finished():
			vacant = append(vacant, r)
		case r.restarted(b.asOf):
			restarted = append(restarted, r)
		case r.rank == unproven, (named || r.monitor == leaseapi.MonitorHolder) && r.doubt(b.asOf) != "":
			doubtful = append(doubtful, r)
		}
		if r.rank == heartbeat || r.rank == held && !r.expires().IsZero() {
			onTime++
		}
	}
	switch {
	case b.trouble != nil:
		return notLive(b)
	case len(rows) == 0:
		return nothing(b)
	case named && len(rows) == 1 && rows[0].rank == free && rows[0].lastRunIsLatest():
		return runVerdict(b, rows[0])
	case named && len(rows) == 1 && rows[0].lacksResult():
		return "UNKNOWN: the last run recorded no result"
	case len(outages) > 0:
		return vacancy(b, outages)
	case count[atRisk] > 0:
		return risk(b, rows[:count[atRisk]], count[expired])
	case count[expired] > 0:
		if b.filter.expired {
			count[expired] = len(rows)
		}
		return fmt.Sprintf("EXPIRED: %s, most recently %s ago", plural(count[expired], "lease"), span(-rows[0].left))
	case count[blocked] > 0:
		return fmt.Sprintf("BLOCKED: %s is not released, because its holder cannot terminate %s on %s%s", b.name(rows[0]), printable.Line(rows[0].unkillable.String()),
			printable.Line(rows[0].shortHolder), andMore(count[blocked]))
	case failed > 0:
		return "FAILED: the last run of " + b.name(rows[slices.IndexFunc(rows, row.failed)]) + andMore(failed)
	case len(vacant) > 0:
		return vacancy(b, vacant)
	case len(restarted) > 0:
		run := restarted[0].lastRun
		return fmt.Sprintf("WARNING: %s is held, but its previous run failed %s ago on %s (exit status %d)%s", b.name(restarted[0]),
			span(b.asOf.Sub(run.Finished.Time)), printable.Line(run.Host), run.ExitStatus, andMore(len(restarted)))
	case len(doubtful) > 0:
		return fmt.Sprintf("UNKNOWN: %s %s%s", b.name(doubtful[0]), doubtful[0].doubt(b.asOf), andMore(len(doubtful)))
	case b.filter.expired:
		return fmt.Sprintf("healthy: %s expired, but more than a day ago", plural(len(rows), "lease"))
	case onTime < len(rows):
		return fmt.Sprintf("healthy: %s, %d renewed on time and none at risk", plural(len(rows), "lease"), onTime)
	case onTime == 1:
		return "healthy: 1 lease, renewed on time"
	}
	return fmt.Sprintf("healthy: %d leases, all renewed on time", onTime)
}

func notLive(b *board) string {
	return fmt.Sprintf("NOT LIVE since %s: the watch is disconnected: %s", b.asOf.Format("15:04:05 MST"), printable.Line(b.trouble.Error()))
}

func nothing(b *board) string {
	switch {
	case len(b.leases) == 1:
		return "1 lease found, but it does not match the filters"
	case len(b.leases) > 1:
		return fmt.Sprintf("%d leases found, but none matches the filters", len(b.leases))
	case b.filter.name != "" && b.filter.selector == "":
		return "no lease is named " + strings.TrimPrefix(b.filter.namespace+"/"+b.filter.name, "/")
	case b.filter.selector != "":
		return "no lease has these labels"
	case b.filter.namespace != "":
		return "no leases yet in namespace " + b.filter.namespace
	}
	return "no leases yet"
}

// vacancy names the first of some Leases without a valid holder.
func vacancy(b *board, rows []row) string {
	first, word := rows[0], "NO HOLDER"
	switch {
	case first.rank.isExpired():
		word = "EXPIRED"
	case first.stopped() && (b.filter.name != "" || !first.outage()):
		word = "STOPPED"
	}
	return fmt.Sprintf("%s: %s (%s)%s", word, b.name(first), first.renewal(b.asOf), andMore(len(rows)))
}

// risk names the Lease that expires first.
func risk(b *board, rows []row, lost int) string {
	first := slices.MinFunc(rows, func(x, y row) int { return cmp.Compare(x.left, y.left) })
	text := "AT RISK: " + b.name(first) + " "
	if first.runsOut() {
		text += "has "
	}
	text += first.renewal(b.asOf) + andMore(len(rows))
	if lost > 0 {
		text += fmt.Sprintf("; expired: %d", lost)
	}
	return text
}

// andMore follows the first of n Leases.
func andMore(n int) string {
	if n == 1 {
		return ""
	}
	return fmt.Sprintf(", and %d more", n-1)
}
