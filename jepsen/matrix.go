package jepsen

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// Matrix is a plan of many runs: workloads combined with faults, alone and in pairs, on clusters of several sizes, each run with its own
// seed, until the budget is used up.
type Matrix struct {
	Budget    time.Duration
	Seed      uint64
	Workloads []string
	Singles   []string
	Pairs     []string
	Sizes     []int
	Base      Spec // what all runs share
}

// Specs yields runs without end, in an order that depends only on the seed. First comes each kind of fault alone with the mixed workload,
// so that a short budget covers all kinds. Then come pairs and the other workloads in turn. It ends early if no fault is possible.
func (m *Matrix) Specs(yield func(Spec) bool) {
	calm := len(m.Singles) == 0 // runs without faults are wanted
	random := rand.New(rand.NewPCG(m.Seed, 0))
	seed := m.Seed
	emit := func(workloads []string, singles, pairs []string, size int) bool {
		s := m.Base
		s.Workloads, s.Nemesis, s.Pairs, s.Nodes, s.Seed = workloads, singles, pairs, size, seed
		seed++
		return yield(s)
	}
	for round, idle := 0, 0; idle < len(m.Sizes); round++ {
		before := seed
		size := m.Sizes[round%len(m.Sizes)]
		singles := possible(m.Singles, size)
		for _, i := range random.Perm(len(singles)) {
			workload := "mixed"
			if round > 0 {
				workload = m.Workloads[random.IntN(len(m.Workloads))]
			}
			if !emit([]string{workload}, []string{singles[i]}, nil, size) {
				return
			}
		}
		pairs := possible(m.Pairs, size)
		for _, i := range random.Perm(len(pairs)) {
			if !emit([]string{m.Workloads[random.IntN(len(m.Workloads))]}, nil, []string{pairs[i]}, size) {
				return
			}
		}
		for _, name := range m.Workloads {
			chosen := some(possible(m.Singles, size), random)
			if (calm || len(chosen) > 0) && !emit([]string{name}, chosen, nil, size) {
				return
			}
		}
		if idle++; seed != before {
			idle = 0
		}
	}
}

// LeaveOut removes the faults of a spec whose cluster could have none of them. Call it between two specs.
func (m *Matrix) LeaveOut(s Spec) {
	m.Singles = slices.DeleteFunc(slices.Clone(m.Singles), func(name string) bool { return slices.Contains(s.Nemesis, name) })
	m.Pairs = slices.DeleteFunc(slices.Clone(m.Pairs), func(pair string) bool {
		a, b, _ := strings.Cut(pair, "+")
		return slices.Contains(s.Pairs, pair) || slices.Contains(s.Nemesis, a) || slices.Contains(s.Nemesis, b)
	})
}

// possible returns the faults, or pairs of faults, that a cluster of this size can have.
func possible(faults []string, nodes int) []string {
	return slices.DeleteFunc(slices.Clone(faults), func(fault string) bool {
		return slices.ContainsFunc(strings.Split(fault, "+"), func(name string) bool {
			kinds, err := nemesis.Select(name)
			return err == nil && !slices.ContainsFunc(kinds, func(k nemesis.Kind) bool { return k.Nodes <= nodes })
		})
	})
}

// some returns up to four of the kinds. A run has them at the same time, each as its own stream.
func some(kinds []string, random *rand.Rand) []string {
	var chosen []string
	for _, i := range random.Perm(len(kinds))[:min(4, len(kinds))] {
		chosen = append(chosen, kinds[i])
	}
	return chosen
}

func (m Matrix) String() string {
	return fmt.Sprintf("%d workloads, %d kinds of faults, %d pairs of faults, cluster sizes %v, time budget %v", len(m.Workloads), len(m.Singles), len(m.Pairs), m.Sizes, m.Budget)
}

// UsualPairs returns the default pairs of a matrix. Each combines a kind that stops a node or its links with a kind that disturbs the
// cluster meanwhile.
func UsualPairs() []string {
	var pairs []string
	for _, a := range []string{"kill-leader", "pause-leader", "partition-leader", "partition-one-way", "power-loss-one", "transfer"} {
		for _, b := range []string{"partition-one", "partition-flapping", "delay", "delay-leader", "loss", "slow-disk", "snapshot-pressure", "clock-rate", "pause-one", "throttle", "reset"} {
			pairs = append(pairs, a+"+"+b)
		}
	}
	return pairs
}
