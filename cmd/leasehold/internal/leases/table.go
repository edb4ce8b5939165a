package leases

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cmd/internal/printable"
)

const (
	gap = 3 // between columns
	// minHolder is the narrowest column HOLDER. With less room, each Lease gets two lines.
	minHolder = 18
	// maxPadding keeps one huge holder from widening every line in a pipe.
	maxPadding = 128
)

// table returns the verdict and all rows.
func table(b *board, t terminal) string {
	head, rows, foot := sections(b)
	return head + layOut(b, rows, t) + foot
}

// frame returns the time, the verdict and the rows that fit the terminal's height. The last line is left to the cursor.
func frame(b *board, t terminal) string {
	t.colour = t.colour && b.trouble == nil
	head, rows, foot := sections(b)
	head = b.asOf.Format("2006-01-02 15:04:05 MST\n") + head
	for n := min(len(rows), t.height); ; n-- {
		if n < len(rows) {
			foot = fmt.Sprintf("and %d more\n", len(rows)-n)
		}
		if text := head + layOut(b, rows[:n], t) + foot; n == 0 || t.lines(text) < t.height {
			return text
		}
	}
}

// sections returns the rows to list, and the text above and below them.
func sections(b *board) (head string, rows []row, foot string) {
	rows = b.rows()
	head = verdict(b, rows) + "\n"
	if b.filter.name != "" {
		return head, rows, runs(rows)
	}
	all := len(rows)
	if b.filter == (filter{}) {
		rows = slices.DeleteFunc(rows, func(r row) bool { return r.rank == heartbeat })
	}
	if len(rows) == all {
		return head, rows, ""
	}
	foot = plural(all-len(rows), "node heartbeat") + ", on time (list with -A)\n"
	if len(rows) > 0 {
		foot = "and " + foot
	}
	return head, rows, "\n" + foot
}

// cells is the escaped text of a row.
type cells struct {
	name, holder, held, renewal string
	rank                        rank
}

func cellsOf(b *board, r row) cells {
	colour := r.rank
	if r.outage() {
		colour = expired
	}
	return cells{b.name(r), cmp.Or(printable.Line(r.shortHolder), "-"), r.heldFor(b.asOf), r.renewal(b.asOf), colour}
}

// layOut returns an empty line and rows in columns, or nothing if there are no rows.
func layOut(b *board, rows []row, t terminal) string {
	if len(rows) == 0 {
		return ""
	}
	lines := []cells{{"LEASE", "HOLDER", "HELD", "RENEWAL", held}}
	for _, r := range rows {
		lines = append(lines, cellsOf(b, r))
	}
	var name, holder, age, renewal int
	for _, c := range lines {
		name, holder = max(name, columns(c.name)), max(holder, columns(c.holder))
		age, renewal = max(age, len(c.held)), max(renewal, len(c.renewal))
	}
	room := maxPadding
	if t.width > 0 {
		room = t.width - name - age - renewal - 3*gap
	}
	if room < min(holder, minHolder) {
		return layOutNarrow(lines[1:], t)
	}
	holder = min(holder, room)
	var text strings.Builder
	text.WriteString("\n")
	for _, c := range lines {
		if t.width > 0 {
			c.holder = shorten(c.holder, holder)
		}
		text.WriteString(column(c.name, name) + column(c.holder, holder) + column(c.held, age) + t.paint(c.renewal, c.rank) + "\n")
	}
	return text.String()
}

func layOutNarrow(lines []cells, t terminal) string {
	var text strings.Builder
	text.WriteString("\n")
	for _, c := range lines {
		if c.held != "-" {
			c.name = column(c.name, t.width-gap-len(c.held)) + c.held
		}
		const indent = "  "
		room := t.width - len(indent) - gap - len(c.renewal)
		text.WriteString(c.name + "\n" + indent + column(shorten(c.holder, room), room) + t.paint(c.renewal, c.rank) + "\n")
	}
	return text.String()
}

// column fills text up to width, and adds the gap.
func column(text string, width int) string {
	return text + strings.Repeat(" ", max(0, width-columns(text))+gap)
}
