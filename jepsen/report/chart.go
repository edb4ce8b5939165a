package report

import (
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
)

const (
	chartLeft, chartRight = 132, 1000 // names and ticks stand left of the plots, and figures right of them
	plotHeight, plotGap   = 84.0, 12.0
	lineHeight            = 15.0
)

// chart is a picture of a whole run: a title, the faults' lanes, and plots that share one time axis.
type chart struct {
	title, note string
	legend      []swatch
	plots       []plot
}

// swatch explains the colour of a class.
type swatch struct{ class, text string }

var outcomeLegend = []swatch{{"a-ok", "succeeded"}, {"a-fail", "rejected"}, {"a-info", "unknown outcome"}}

// plot is one panel of a chart. Its y coordinates count from its own top.
type plot struct {
	name    string
	height  float64
	ticks   []tick
	figures []figure
	draw    func(*canvas)
}

// tick is a labelled grid line.
type tick struct {
	y     float64
	label string
}

type figure struct{ name, value string }

// svg draws the chart.
func (ch chart) svg(h *history.History) []byte {
	c := chartCanvas(h)
	c.text("title", 16, 22, ch.title)
	c.text("soft", 16, 39, ch.note)
	c.legend(pictureWidth/2, 22, ch.legend)
	c.legend(chartLeft, 60, familyLegend(h.Windows))
	top := c.drawLanes(lanes(h.Windows), 76) + 8
	y := top
	for _, p := range ch.plots {
		c.plot(y, p)
		y += p.height + plotGap
	}
	c.drawTints(h.Windows, top, y)
	for t, step := int64(0), timeStep(c.end); t <= c.end; t += step {
		c.line("grid", c.x(t), top, c.x(t), y)
		c.text("small soft mid", c.x(t), y+15, time.Duration(t).String())
	}
	c.text("small soft mid", pictureWidth/2, y+31, "time since the run started")
	return c.bytes("chart", ch.title, y+40)
}

// chartCanvas returns a canvas whose time axis is linear, and spans the whole history.
func chartCanvas(h *history.History) *canvas {
	end := max(h.End, 1)
	return &canvas{left: chartLeft, right: chartRight, end: end, x: func(t int64) float64 {
		return chartLeft + (chartRight-chartLeft)*float64(min(max(t, 0), end))/float64(end)
	}}
}

func (c *canvas) legend(x, y float64, swatches []swatch) {
	for _, s := range swatches {
		c.rect(s.class, x, x+14, y-9, 10)
		c.text("small", x+19, y, s.text)
		x += 30 + textWidth(s.text, 10)
	}
}

func (c *canvas) plot(y float64, p plot) {
	c.put(`<g transform="translate(0 %v)">`, y)
	c.rect("frame", c.left, c.right, 0, p.height)
	c.text("strong", 16, 11, fit(p.name, 11, 74))
	for _, t := range p.ticks {
		c.line("grid", c.left, t.y, c.right, t.y)
		c.text("small soft end", c.left-4, t.y+3, t.label)
	}
	for i, f := range p.figures {
		c.text("small soft", c.right+10, 11+float64(i)*lineHeight, f.name)
		c.text("small end", pictureWidth-8, 11+float64(i)*lineHeight, f.value)
	}
	p.draw(c)
	c.put(`</g>`)
}

// area fills a plot from its bottom up to a stepped line. Each value lasts for step nanoseconds, and y maps it to its coordinate.
func (c *canvas) area(class string, values []float64, step int64, y func(float64) float64) {
	var path strings.Builder
	for i, v := range values {
		fmt.Fprintf(&path, "V%sH%s", coordinate(y(v)), coordinate(c.x(int64(i+1)*step)))
	}
	c.put(`<path class="%v" d="M%v %v%vV%vZ"/>`, class, c.left, y(0), path.String(), y(0))
}

// timeStep returns a round step that gives about ten ticks.
func timeStep(end int64) int64 {
	const s = int64(1e9)
	for _, step := range []int64{s / 1000, s / 500, s / 200, s / 100, s / 50, s / 20, s / 10, s / 5, s / 2, s, 2 * s, 5 * s, 10 * s, 15 * s, 30 * s,
		60 * s, 120 * s, 300 * s, 600 * s, 900 * s, 1800 * s, 3600 * s, 7200 * s, 4 * 3600 * s, 6 * 3600 * s, 12 * 3600 * s, 24 * 3600 * s} {
		if end/step <= 12 {
			return step
		}
	}
	return end/12 + 1
}
