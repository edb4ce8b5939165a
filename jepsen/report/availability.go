package report

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/outage"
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

	gaps []outage.Interval // all that are long enough to be seen in a picture
}

// Gaps finds the longest gap of each kind of operation, for all nodes together and for each node. Idle time is not part of any gap.
func Gaps(h *history.History) []Gap {
	type row struct{ node, f string }
	rows := make(map[row][]*history.Operation)
	for i := range h.Operations {
		op := &h.Operations[i]
		for _, r := range slices.Compact([]row{{"", op.F}, {op.Node, op.F}}) {
			rows[r] = append(rows[r], op)
		}
	}
	gaps, visible := make([]Gap, 0, len(rows)), min(h.End/(chartRight-chartLeft), noticed)
	for r, ops := range rows {
		all := outage.Find(ops, h.End)
		longest := outage.Longest(all)
		gaps = append(gaps, Gap{Node: r.node, F: r.f, From: longest.From, Long: longest.To - longest.From, Asked: len(ops),
			Served: len(slices.DeleteFunc(ops, func(op *history.Operation) bool { return !op.Served() })),
			gaps:   slices.DeleteFunc(all, func(i outage.Interval) bool { return i.To-i.From <= visible })})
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
	return span(g.Long) + " for " + g.F + " requests; active faults: " + cmp.Or(during.String(), "none")
}

const (
	mostGaps = 3000 // drawn in all rows together, the longest of each row
	// Clients notice a gap of half a second, so it is always drawn. A gap of two seconds can cost a client its lease.
	noticed, harmful = 500_000_000, 2_000_000_000
)

// availability draws when each node answered each kind of operation, and for how long it did not.
func availability(gaps []Gap, h *history.History) []byte {
	ch := chart{title: "Outages", note: "periods in which clients sent requests and none was served (a 404 or 409 response counts as served)",
		legend: []swatch{{"served", "served or idle"}, {"g1", "not served for 0.5 s or more"}, {"g2", "not served for 2 s or more"}}}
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
	slices.SortFunc(g.gaps, func(a, b outage.Interval) int { return cmp.Compare(b.To-b.From, a.To-a.From) })
	for _, one := range g.gaps[:min(len(g.gaps), most)] {
		class, long := "g0", one.To-one.From
		if long >= harmful {
			class = "g2"
		} else if long >= noticed {
			class = "g1"
		}
		end := c.tooltip("not served from " + at(one.From) + " for " + span(long))
		c.rect(class, c.x(one.From), c.x(one.To), y, 11)
		end()
	}
}
