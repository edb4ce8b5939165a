package report

import (
	"fmt"
	"math"
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/english"
)

// rateBins bounds the number of steps in a plot.
const rateBins = 300

// rate draws how many operations ended in each second, with the outcomes stacked.
func rate(h *history.History) []byte {
	names, points := byOperation(h)
	width := max(h.End/rateBins+1, 100_000_000)
	if n := int64(len(h.Operations) + 1); n < 4*rateBins*int64(len(names)) { // a step should hold some operations of each kind
		width = max(width, min(h.End*int64(len(names))*4/n, h.End/40))
	}
	ch := chart{title: "Operations per second", note: "by completion time, stacked by outcome, in intervals of " + span(width), legend: outcomeLegend}
	for _, name := range names {
		ch.plots = append(ch.plots, ratePlot(name, points[name], width, h.End))
	}
	return ch.svg(h)
}

func ratePlot(name string, points []point, width, end int64) plot {
	// The layer of an outcome includes the outcomes after it, whose layers are drawn over it.
	var layers [len(outcomes)][rateBins]float64
	var totals [len(outcomes)]int
	for _, p := range points {
		outcome := slices.Index(outcomes[:], p.outcome)
		totals[outcome]++
		for i := range outcome + 1 {
			layers[i][p.ended/width] += 1e9 / float64(width)
		}
	}
	highest := roundUp(max(1, slices.Max(layers[0][:])))
	y := func(rate float64) float64 { return plotHeight * (1 - rate/highest) }
	p := plot{name: name, height: plotHeight, draw: func(c *canvas) {
		for i, outcome := range outcomes {
			c.area("a-"+string(outcome), layers[i][:end/width+1], width, y)
		}
	}}
	for i, word := range []string{"succeeded", "rejected", "unknown"} {
		p.figures = append(p.figures, figure{word, english.Number(totals[i])})
	}
	for _, rate := range []float64{0, highest / 2, highest} {
		p.ticks = append(p.ticks, tick{y(rate), fmt.Sprint(rate, "/s")})
	}
	return p
}

// roundUp returns the next of 1, 2, 5, 10, 20...
func roundUp(v float64) float64 {
	power := math.Pow10(int(math.Floor(math.Log10(v))))
	for _, factor := range []float64{1, 2, 5} {
		if v <= factor*power {
			return factor * power
		}
	}
	return 10 * power
}
