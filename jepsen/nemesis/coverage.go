package nemesis

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/english"
)

// Count counts the faults of one kind.
type Count struct {
	Struck int `json:"struck"`
	Felt   int `json:"felt"`
	Failed int `json:"failed,omitempty"` // could not be caused
	Open   int `json:"open,omitempty"`   // never stopped
}

// Coverage summarizes the faults of a run.
type Coverage struct {
	Kinds     map[string]Count `json:"kinds"`
	Faults    Count            `json:"faults"`
	Elections int              `json:"elections"` // terms in which some node led, minus the first
	Term      uint64           `json:"term"`      // the highest one in a sample
	// Overlaps counts how often two kinds were active at the same time, by their names joined with +.
	Overlaps map[string]int `json:"overlaps,omitempty"`
	// AtOnce is the most faults that were active at the same time.
	AtOnce int `json:"atOnce"`
}

// Cover counts the faults of a history.
func Cover(h *history.History) Coverage {
	c := Coverage{Kinds: make(map[string]Count), Overlaps: make(map[string]int)}
	for i, w := range h.Windows {
		one := Count{Struck: 1}
		switch {
		case w.Stop == history.Never:
			one.Open = 1
		case w.Effect != "":
			one.Felt = 1
		case w.Error != "":
			one.Failed = 1
		}
		c.Kinds[w.Kind] = c.Kinds[w.Kind].plus(one)
		c.Faults = c.Faults.plus(one)
		atOnce := 1
		for _, other := range h.Windows[:i] {
			if other.Stop > w.Start {
				atOnce++
				c.Overlaps[strings.Join(slices.Sorted(slices.Values([]string{w.Kind, other.Kind})), "+")]++
			}
		}
		c.AtOnce = max(c.AtOnce, atOnce)
	}
	for _, e := range h.Samples {
		if e.Sample != nil {
			c.Term = max(c.Term, e.Sample.Term)
		}
	}
	c.Elections = h.Elections()
	return c
}

func (c Count) plus(d Count) Count {
	return Count{c.Struck + d.Struck, c.Felt + d.Felt, c.Failed + d.Failed, c.Open + d.Open}
}

// Unfelt returns the kinds that never had an effect.
func (c Coverage) Unfelt() []string {
	var kinds []string
	for _, kind := range slices.Sorted(maps.Keys(c.Kinds)) {
		if c.Kinds[kind].Felt == 0 {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// String returns a summary of one line.
func (c Coverage) String() string {
	text := fmt.Sprintf("%s of %s, %d with a visible effect, at most %d active at once; %s", english.Count(c.Faults.Struck, "fault"), english.Count(len(c.Kinds), "kind"),
		c.Faults.Felt, c.AtOnce, english.Count(c.Elections, "Raft election"))
	if unfelt := c.Unfelt(); len(unfelt) > 0 {
		text += "; kinds without a visible effect: " + strings.Join(unfelt, ", ")
	}
	return text
}
