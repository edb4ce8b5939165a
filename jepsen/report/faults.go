package report

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/jepsen/history"
)

// families have a colour each.
var families = [...]string{"kill", "pause", "partition", "packet", "disk", "clock", "member", "load"}

// familyOf returns the fault's family, or "other" if that has no colour.
func familyOf(w history.Window) string {
	if slices.Contains(families[:], w.Family) {
		return w.Family
	}
	return "other"
}

func kindOf(w history.Window) string { return w.Kind }

// faultEnd returns when a fault ended, or end if it never did.
func faultEnd(w *history.Window, end int64) int64 {
	return min(max(w.Stop, w.Start), max(end, w.Start))
}

// describeFault describes a fault in one sentence.
func describeFault(w *history.Window) string {
	s := w.Name
	if len(w.Nodes) > 0 {
		s += " on " + strings.Join(w.Nodes, ", ")
	}
	if w.Stop == history.Never {
		s += fmt.Sprintf(", from %s until the end of the run", at(w.Start))
	} else {
		s += fmt.Sprintf(", from %s to %s (%s)", at(w.Start), at(w.Stop), span(w.Stop-w.Start))
	}
	switch {
	case w.Error != "":
		s += "; failed to inject: " + w.Error
	case w.Effect != "":
		s += "; effect: " + w.Effect
	default:
		s += "; no visible effect"
	}
	return s
}

const (
	mostLanes, laneHeight = 18, 13
	mostBands             = 100 // in a lane; with more, neighbours are joined, and lose their tooltips
)

// lane is a row of faults of one family.
type lane struct {
	label   string
	windows []history.Window // by start
}

// lanes puts faults into rows: one row for each kind, and more where faults of a kind overlap. If that makes too many rows, it makes rows
// for families instead.
func lanes(windows []history.Window) []lane {
	if rows := lanesBy(windows, kindOf, 3); len(rows) <= mostLanes {
		return rows
	}
	return lanesBy(windows, familyOf, 2)
}

// lanesBy makes at most depth rows for each label. Faults that overlap even then are drawn over each other.
func lanesBy(windows []history.Window, label func(history.Window) string, depth int) []lane {
	var all []lane
	for name, group := range groups(windows, label) {
		rows := make([]lane, depth)
		rows[0].label = fmt.Sprintf("%s ×%d", name, len(group))
		for _, w := range group {
			i := slices.IndexFunc(rows, func(l lane) bool { return l.windows == nil || l.windows[len(l.windows)-1].Stop <= w.Start })
			if i < 0 {
				i = depth - 1
			}
			rows[i].windows = append(rows[i].windows, w)
		}
		all = append(all, slices.DeleteFunc(rows, func(l lane) bool { return l.windows == nil })...)
	}
	return all
}

// familyLegend explains the colours of faults.
func familyLegend(windows []history.Window) (legend []swatch) {
	for name := range groups(windows, familyOf) {
		legend = append(legend, swatch{"band f-" + name, name})
	}
	return append(legend, swatch{"band unfelt f-load", "fault without a visible effect"})
}

// drawLanes draws rows of faults from y downwards, and returns the y below the last row.
func (c *canvas) drawLanes(rows []lane, y float64) float64 {
	for _, row := range rows {
		c.text("small end soft", c.left-8, y+9, fit(row.label, 10, c.left-16))
		if len(row.windows) > mostBands {
			c.drawJoined("band", row.windows, y, 10)
		} else {
			for _, w := range row.windows {
				c.drawBand(w, y, 10)
			}
		}
		y += laneHeight
	}
	return y
}

// drawBand draws one fault with its name, or only its number, if that fits.
func (c *canvas) drawBand(w history.Window, y, height float64) {
	defer c.tooltip(describeFault(&w))()
	class, label, from, to := "band", w.Name, c.x(w.Start), c.x(faultEnd(&w, c.end))
	if w.Effect == "" || w.Error != "" {
		class += " unfelt"
	}
	c.rect(class+" f-"+familyOf(w), from, to, y, height)
	if textWidth(label, 10) > to-from-5 {
		label = strings.TrimPrefix(label, w.Kind+"-")
	}
	if height >= 9 && textWidth(label, 10) <= to-from-5 {
		c.text("small", from+3, y+8.5, label)
	}
}

// drawTints shades the times of faults, from one y to another.
func (c *canvas) drawTints(windows []history.Window, top, bottom float64) {
	class := "tint"
	if len(windows) > mostBands {
		class += " faint"
	}
	for _, group := range groups(windows, familyOf) {
		c.drawJoined(class, group, top, bottom-top)
	}
}

// drawJoined draws faults of one family, and joins those that are less than two pixels apart. That bounds the size of the picture.
func (c *canvas) drawJoined(class string, windows []history.Window, y, height float64) {
	for i := 0; i < len(windows); {
		from := c.x(windows[i].Start)
		to := from
		for ; i < len(windows) && c.x(windows[i].Start) < to+2; i++ {
			to = max(to, c.x(faultEnd(&windows[i], c.end)))
		}
		c.rect(class+" f-"+familyOf(windows[0]), from, to, y, height)
	}
}

// groups yields the items of each key, in the order of the keys.
func groups[T any](items []T, key func(T) string) iter.Seq2[string, []T] {
	byKey := make(map[string][]T)
	for _, item := range items {
		byKey[key(item)] = append(byKey[key(item)], item)
	}
	return func(yield func(string, []T) bool) {
		for _, k := range slices.Sorted(maps.Keys(byKey)) {
			if !yield(k, byKey[k]) {
				return
			}
		}
	}
}
