package report

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/english"
)

// operations are the kinds of operations in the order of their plots.
var operations = [...]string{history.Create, history.Update, history.Put, history.Patch, history.Delete, history.Get, history.List, history.Watch}

// outcomes are in the order in which they are drawn.
var outcomes = [...]history.Type{history.OK, history.Fail, history.Info}

// point is an operation in a plot.
type point struct {
	began, ended int64
	outcome      history.Type
}

// byOperation groups a history's operations, and the openings of its watches, by kind.
func byOperation(h *history.History) (names []string, points map[string][]point) {
	points = make(map[string][]point)
	for i := range h.Operations {
		op := &h.Operations[i]
		points[op.F] = append(points[op.F], point{op.Invoked, min(op.Settled, h.End), op.Outcome})
	}
	for i := range h.Streams {
		s := &h.Streams[i]
		if ended := min(s.Opened, s.Ended, h.End); ended >= s.Invoked {
			points[history.Watch] = append(points[history.Watch], point{s.Invoked, ended, s.Outcome})
		}
	}
	return slices.DeleteFunc(slices.Clone(operations[:]), func(name string) bool { return points[name] == nil }), points
}

// latency draws how long each operation took.
func latency(h *history.History) []byte {
	names, points := byOperation(h)
	low, high := decades(points)
	y := func(took int64) float64 {
		return plotHeight * min(1, (float64(high)-math.Log10(float64(max(took, 1))))/float64(high-low))
	}
	var ticks []tick
	for d := low; d <= high; d += 1 + (high-low)/5 {
		took := int64(math.Pow10(d))
		ticks = append(ticks, tick{y(took), time.Duration(took).String()})
	}
	ch := chart{title: "Latency", note: "one dot for each operation, at the time its request was sent (log scale)", legend: outcomeLegend}
	for _, name := range names {
		ch.plots = append(ch.plots, plot{name, plotHeight, ticks, quantiles(points[name]), func(c *canvas) { c.dots(points[name], y) }})
	}
	return ch.svg(h)
}

// decades returns the powers of ten, in nanoseconds, between which all durations lie.
func decades(points map[string][]point) (low, high int) {
	shortest, longest := int64(math.MaxInt64), int64(1)
	for _, some := range points {
		for _, p := range some {
			shortest, longest = min(shortest, p.ended-p.began), max(longest, p.ended-p.began)
		}
	}
	low = int(math.Floor(math.Log10(float64(min(max(shortest, 10_000), longest, 1_000_000)))))
	high = int(math.Ceil(math.Log10(float64(max(longest, 10_000_000)))))
	return min(low, high-2), high
}

// quantiles returns the number of calls, and quantiles of the durations of those that succeeded.
func quantiles(points []point) []figure {
	var took []int64
	for _, p := range points {
		if p.outcome == history.OK {
			took = append(took, p.ended-p.began)
		}
	}
	slices.Sort(took)
	calls := figure{"requests", english.Number(len(points))}
	if n := len(took); n > 0 {
		return []figure{calls, {"median", span(took[n/2])}, {"p99", span(took[n*99/100])}, {"worst", span(took[n-1])}}
	}
	return []figure{calls, {"none succeeded", ""}}
}

// mostDots bounds the dots of each outcome in a plot.
var mostDots = map[history.Type]int{history.OK: 3000, history.Fail: 1000, history.Info: 1000}

// dots draws a dot for each point. y maps a duration to its coordinate.
func (c *canvas) dots(points []point, y func(int64) float64) {
	spots := make(map[history.Type][][2]int)
	for _, p := range points {
		spots[p.outcome] = append(spots[p.outcome], [2]int{int(c.x(p.began)), int(y(p.ended - p.began))})
	}
	for _, outcome := range outcomes {
		var path strings.Builder
		for _, s := range thin(spots[outcome], mostDots[outcome]) {
			fmt.Fprintf(&path, "M%d %dh0", s[0], s[1])
		}
		c.put(`<path class="dots s-%v" d="%v"/>`, outcome, path.String())
	}
}

// thin keeps one spot in each square, and enlarges the squares until there are few enough. Isolated spots stay.
func thin(spots [][2]int, most int) [][2]int {
	for cell := 1; len(spots) > most; cell++ {
		taken := make(map[[2]int]bool)
		var fewer [][2]int
		for _, place := range spots {
			if square := [2]int{place[0] / cell, place[1] / cell}; !taken[square] {
				taken[square] = true
				fewer = append(fewer, place)
			}
		}
		spots = fewer
	}
	return spots
}
