package check

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"
)

// noFault names the row for the time before the first fault.
const noFault = "none"

// Losses is the table of lost Leases.
type Losses []Loss

// Loss sums up the faults of one kind, each with the time until the next fault.
type Loss struct {
	Fault   string `json:"fault"`
	Times   int    `json:"times"`             // faults that tested the electors
	Idle    int    `json:"idle,omitempty"`    // further faults, which did not
	Default Tally  `json:"default"`           // electors with 15/10/2 s
	Tight   Tally  `json:"tight"`             // electors with 5/3/1 s
	Stalled int64  `json:"stalled,omitempty"` // nanoseconds in which the harness's process stood still
}

// Tally counts the electors of one timing. An elector counts once in each fault.
type Tally struct {
	Electors int   `json:"electors"`
	Deposed  int   `json:"deposed"` // electors that lost their Lease at least once
	Losses   int   `json:"losses"`
	Gap      int64 `json:"gap"` // the longest time between two renewals of one elector, in nanoseconds
}

// String returns how many electors lost their Leases.
func (t Tally) String() string {
	text := fmt.Sprintf("%d of %d", t.Deposed, t.Electors)
	if t.Losses > t.Deposed {
		text += fmt.Sprintf(" (%d times)", t.Losses)
	}
	return text
}

// String returns the table with a heading, or "" if it has no rows.
func (l Losses) String() string {
	if len(l) == 0 {
		return ""
	}
	inSeconds := func(d int64) string { return fmt.Sprintf("%.1f s", time.Duration(d).Seconds()) }
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "fault\tinjections\tLeases lost (15 s Leases)\tlongest renewal gap\tLeases lost (5 s Leases)\tlongest renewal gap\ttest process stalled")
	for _, row := range l {
		times := fmt.Sprint(row.Times)
		if row.Idle > 0 {
			times += fmt.Sprintf(" (+%d ineffective)", row.Idle)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", row.Fault, times, row.Default, inSeconds(row.Default.Gap), row.Tight, inSeconds(row.Tight.Gap), inSeconds(row.Stalled))
	}
	w.Flush()
	return text.String()
}
