package report

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/jepsen/history"
)

// Gap is the longest time in which clients waited for a kind of operation at a node, and the store answered none.
type Gap struct {
	Node string `json:"node"` // "" for all nodes together
	F    string `json:"f"`
	From int64  `json:"from"` // nanoseconds into the history
	Long int64  `json:"long"` // nanoseconds
	// Asked is the number of all operations, and Served the number of those that the store answered.
	Asked  int `json:"asked"`
	Served int `json:"served"`

	gaps []interval // all that are long enough to be seen in a picture
}

type interval struct{ from, to int64 }

// Gaps finds the longest gap of each kind of operation, for all nodes together and for each node. A gap begins at a call, or at an answer
// while other calls wait. It ends at the next answer; failed calls do not end it. So a time without calls is no gap.
func Gaps(h *history.History) []Gap {
	type row struct{ node, f string }
	instants := make(map[row][]int64) // four times the time, plus what happened
	for i := range h.Operations {
		op := &h.Operations[i]
		end := min(op.Settled, h.End)*4 + failure
		if op.Served() {
			end = op.Returned*4 + answer
		}
		for _, r := range []row{{"", op.F}, {op.Node, op.F}} {
			instants[r] = append(instants[r], op.Invoked*4+call, end)
			if op.Node == "" {
				break
			}
		}
	}
	gaps := make([]Gap, 0, len(instants))
	for r, times := range instants {
		g := Gap{Node: r.node, F: r.f}
		g.sweep(times, min(h.End/(chartRight-chartLeft), noticed))
		gaps = append(gaps, g)
	}
	slices.SortFunc(gaps, func(a, b Gap) int {
		return cmp.Or(strings.Compare(a.Node, b.Node), cmp.Compare(slices.Index(operations[:], a.F), slices.Index(operations[:], b.F)), strings.Compare(a.F, b.F))
	})
	return gaps
}

// describeGap describes a gap with the faults that were active in it: which of the nodes each touched, and for how much of the gap.
func describeGap(g Gap, windows []history.Window, nodes int) string {
	var during phrase
	for _, w := range windows {
		where := strings.Join(w.Nodes, ", ")
		if len(w.Nodes) == 0 || len(w.Nodes) == nodes {
			where = "all nodes"
		}
		shared := min(w.Stop, g.From+g.Long) - max(w.Start, g.From)
		during.addIf(shared > 0 && w.Error == "", w.Name, " (", where, " for ", span(shared), ")")
	}
	return g.F + " " + span(g.Long) + ", during " + cmp.Or(during.String(), "no fault")
}

// What happens at an instant. Calls sort first, so that no operation is answered before it was called.
const (
	call = iota
	answer
	failure
)

// sweep goes through a row's instants, and keeps the gaps that are longer than visible.
func (g *Gap) sweep(times []int64, visible int64) {
	slices.Sort(times)
	waiting, open, began := 0, false, int64(0)
	note := func(end int64) {
		if end-began > g.Long {
			g.From, g.Long = began, end-began
		}
		if end-began > visible {
			g.gaps = append(g.gaps, interval{began, end})
		}
	}
	for _, t := range times {
		now := t / 4
		switch t % 4 {
		case call:
			g.Asked++
			waiting++
			if !open {
				open, began = true, now
			}
		case answer:
			g.Served++
			waiting--
			note(now)
			open, began = waiting > 0, now
		default:
			waiting--
		}
	}
	if open && len(times) > 0 {
		note(times[len(times)-1] / 4)
	}
}

const (
	mostGaps = 3000 // drawn in all rows together, the longest of each row
	// Clients notice a gap of half a second, so it is always drawn. A gap of two seconds can cost a client its lease.
	noticed, harmful = 500_000_000, 2_000_000_000
)

// availability draws when each node answered each kind of operation, and for how long it did not.
func availability(gaps []Gap, h *history.History) []byte {
	ch := chart{title: "When nothing was answered", note: "coloured where clients waited and none got an answer; a conflict or similar refusal counts as an answer",
		legend: []swatch{{"served", "no long wait"}, {"g1", "no answer for half a second"}, {"g2", "no answer for two seconds"}}}
	for node, rows := range groups(gaps, func(g Gap) string { return g.Node }) {
		p := plot{name: cmp.Or(node, "any node"), draw: func(c *canvas) {
			for i, g := range rows {
				c.gapRow(float64(i)*lineHeight+2, g, mostGaps/len(gaps))
			}
		}}
		for _, g := range rows {
			p.ticks = append(p.ticks, tick{p.height + lineHeight/2, g.F})
			p.figures = append(p.figures, figure{"longest", span(g.Long)})
			p.height += lineHeight
		}
		ch.plots = append(ch.plots, p)
	}
	return ch.svg(h)
}

func (c *canvas) gapRow(y float64, g Gap, most int) {
	if g.Served > 0 {
		c.rect("served", c.left, c.right, y, 11)
	}
	slices.SortFunc(g.gaps, func(a, b interval) int { return cmp.Compare(b.to-b.from, a.to-a.from) })
	for _, one := range g.gaps[:min(len(g.gaps), most)] {
		class, long := "g0", one.to-one.from
		if long >= harmful {
			class = "g2"
		} else if long >= noticed {
			class = "g1"
		}
		end := c.tooltip("no answer from " + at(one.from) + " for " + span(long))
		c.rect(class, c.x(one.from), c.x(one.to), y, 11)
		end()
	}
}
