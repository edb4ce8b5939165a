package report

import (
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/english"
)

// status is one sample of a node.
type status struct {
	*history.Sample
	at     int64
	behind uint64 // revisions below the highest one in any sample up to then
}

// statuses returns the samples by node.
func statuses(h *history.History) map[string][]status {
	byNode := make(map[string][]status)
	var most, epoch, first uint64 // first is the revision at which the latest restored cluster was first seen: the jump to it is no lag
	for _, e := range h.Samples {
		if s := e.Sample; s != nil {
			if s.Epoch > epoch && s.Revision > most {
				epoch, first = s.Epoch, s.Revision
			}
			most = max(most, s.Revision)
			byNode[e.Node] = append(byNode[e.Node], status{s, e.Time, most - max(s.Revision, first)})
		}
	}
	return byNode
}

// phases yields the times in which a node kept its role and term, or did not answer. A phase ends with the first sample of the next.
func phases(samples []status) iter.Seq2[status, int64] {
	return func(yield func(first status, end int64) bool) {
		for i := 0; i < len(samples); {
			first := samples[i]
			for i < len(samples) && samples[i].Role == first.Role && samples[i].Term == first.Term && (samples[i].Error == "") == (first.Error == "") {
				i++
			}
			if !yield(first, samples[min(i, len(samples)-1)].at) {
				return
			}
		}
	}
}

const lagBins = chartRight - chartLeft // one for each pixel

// lag draws how many revisions each node was behind the most advanced one, and which node led.
func lag(h *history.History) []byte {
	ch := chart{title: "Replication lag", note: "revisions behind the most advanced node, as reported by each node (log scale)",
		legend: []swatch{{"leads", "leader"}, {"mute", "not responding"}}}
	if len(h.Samples) == 0 {
		ch.note = "this run has no node status samples"
	}
	byNode := statuses(h)
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		ch.plots = append(ch.plots, lagPlot(node, byNode[node], h.End/lagBins+1))
	}
	return ch.svg(h)
}

func lagPlot(node string, samples []status, step int64) plot {
	bins, last := make([]float64, lagBins), ""
	for i, s := range samples {
		if s.Error != "" {
			continue
		}
		last = english.Number(int(s.behind))
		next := samples[min(i+1, len(samples)-1)]
		for bin := s.at / step; bin <= next.at/step; bin++ {
			bins[bin] = max(bins[bin], float64(s.behind))
		}
	}
	worst := slices.Max(bins)
	top := roundUp(max(worst, 100))
	y := func(behind float64) float64 { return plotHeight - (plotHeight-8)*math.Log1p(behind)/math.Log1p(top) }
	return plot{name: node, height: plotHeight,
		ticks:   []tick{{y(0), "0"}, {y(10), "10"}, {y(top), english.Number(int(top))}},
		figures: []figure{{"worst", english.Number(int(worst))}, {"at the end", last}},
		draw: func(c *canvas) {
			c.area("behind", bins, step, y)
			for s, end := range phases(samples) {
				if s.Error != "" {
					c.rect("mute", c.x(s.at), c.x(end), 0, plotHeight)
				} else if s.Role == "leader" {
					c.rect("leads", c.x(s.at), c.x(end), 0, 4)
				}
			}
		}}
}
