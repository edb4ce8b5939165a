package fleet

import (
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/leasehold/leasehold/jepsen/check"
)

// maxReconnections is the promised limit for each connection of a faulty node.
const maxReconnections = 1.2

// Judge checks H2: a fault of one node expires no Lease, and makes hardly any client of another node reconnect. The result's note is a table of
// the turns.
func Judge(turns []Turn) check.Result {
	result := check.Result{Checker: "fleet", Judges: []string{"H2"}, Verdict: check.Pass, Checked: len(turns), Note: table(turns)}
	find := func(verdict check.Verdict, t Turn, format string, args ...any) {
		result.Verdict = check.Worse(result.Verdict, verdict)
		result.Findings = append(result.Findings, check.Finding{Guarantee: "H2", Verdict: verdict, Faults: []string{t.Fault},
			Sentence: t.Fault + ": " + fmt.Sprintf(format, args...)})
	}
	for _, t := range turns {
		switch {
		case t.Outage:
		case t.Expired > 0:
			find(check.Broken, t, "%d Leases of the simulated hosts expired", t.Expired)
		case t.Affected == 0:
			find(check.Invalid, t, "the fault tested nothing: no simulated host was connected to the faulty node")
		case t.ratio() > maxReconnections:
			find(check.Broken, t, "too many reconnections: hosts reconnected %d times, but only %d hosts were connected to the faulty node", t.Reconnections, t.Affected)
		}
	}
	return result
}

func (t Turn) ratio() float64 { return float64(t.Reconnections) / float64(t.Affected) }

func table(turns []Turn) string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "fault\taffected hosts\treconnections\treconnections per affected host\tredundant connections\tfailed requests\texpired Leases\tlongest renewal gap\trecovery time")
	for _, t := range turns {
		recovery := fmt.Sprintf("%.1f s", t.Recovery.Seconds())
		if t.Unrecovered {
			recovery = "did not recover"
		}
		fmt.Fprintf(w, "%s\t%d\t%d\t%.2f\t%d\t%d\t%d\t%.1f s\t%s\n",
			t.Fault, t.Affected, t.Reconnections, t.ratio(), t.Duplicates, t.Failed, t.Expired, t.Gap.Seconds(), recovery)
	}
	w.Flush()
	return text.String()
}
