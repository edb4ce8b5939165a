package jepsen

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// Minimal is the smallest run found that still breaks a guarantee of the first one.
type Minimal struct {
	Spec    Spec
	Outcome Outcome // of the last run that broke it
	Runs    int
}

// Minimize repeats a run with fewer and fewer faults, workloads and clients, as long as one of the same guarantees is broken. Because that
// may depend on luck, it runs each smaller version several times before it counts as not broken.
func Minimize(ctx context.Context, dir string, tries int, options Options) (Minimal, error) {
	m, entries, err := newMinimizer(dir, tries, options)
	if err != nil {
		return Minimal{}, err
	}
	err = m.all(ctx, entries)
	return m.best, err
}

// newMinimizer reads a run's folder. It also returns the indexes of the run's faults.
func newMinimizer(dir string, tries int, options Options) (*minimizer, []int, error) {
	spec, err := ReadSpec(dir)
	if err != nil {
		return nil, nil, err
	}
	first, err := Rejudge(dir)
	if err != nil {
		return nil, nil, err
	}
	broken := brokenGuarantees(first.Report)
	if len(broken) == 0 {
		return nil, nil, errors.New("no guarantee was broken in this run, so there is nothing to minimize")
	}
	m := &minimizer{run: Run, tries: tries, options: options, broken: broken, best: Minimal{Spec: spec, Outcome: first}}
	if spec.Remote != nil { // its nodes had no faults
		spec.Remote.Token = options.Token
		return m, nil, nil
	}
	schedule, err := readFile(dir, scheduleFile, nemesis.ReadSchedule)
	if err != nil {
		return nil, nil, err
	}
	var entries []int
	for _, e := range schedule.Entries {
		entries = append(entries, e.Index)
	}
	return m, entries, nil
}

type minimizer struct {
	run     func(context.Context, Spec, Options) (Outcome, error)
	tries   int
	options Options
	broken  []string
	best    Minimal
}

// all removes whatever it can. entries are the indexes of the faults.
func (m *minimizer) all(ctx context.Context, entries []int) error {
	if err := m.workloads(ctx); err != nil {
		return err
	}
	if err := m.entries(ctx, entries); err != nil {
		return err
	}
	return m.clients(ctx)
}

// breaks reports whether a spec breaks one of the same guarantees. If so, the spec becomes the best one so far.
func (m *minimizer) breaks(ctx context.Context, spec Spec) (bool, error) {
	for range m.tries {
		m.best.Runs++
		outcome, err := m.run(ctx, spec, m.options)
		if err != nil {
			return false, err
		}
		if outcome.Report.Verdict != check.Broken {
			continue
		}
		if slices.ContainsFunc(brokenGuarantees(outcome.Report), func(g string) bool { return slices.Contains(m.broken, g) }) {
			m.best.Spec, m.best.Outcome = spec, outcome
			fmt.Fprintf(m.options.Out, "the smaller run still fails: %s\n", outcome.Report.Sentence)
			return true, nil
		}
	}
	return false, nil
}

// workloads removes one workload after another.
func (m *minimizer) workloads(ctx context.Context) error {
	for _, name := range slices.Clone(m.best.Spec.Workloads) {
		if len(m.best.Spec.Workloads) == 1 {
			return nil
		}
		spec := m.best.Spec
		spec.Workloads = slices.DeleteFunc(slices.Clone(spec.Workloads), func(n string) bool { return n == name })
		if _, err := m.breaks(ctx, spec); err != nil {
			return err
		}
	}
	return nil
}

// entries removes half of the faults, and then smaller and smaller parts of them, as delta debugging does.
func (m *minimizer) entries(ctx context.Context, entries []int) error {
	for parts := 2; len(entries) > 0; {
		size := (len(entries) + parts - 1) / parts
		smaller := false
		for from := 0; from < len(entries); from += size {
			spec := m.best.Spec
			spec.Only = append(append([]int{}, entries[:from]...), entries[min(from+size, len(entries)):]...)
			broken, err := m.breaks(ctx, spec)
			if err != nil {
				return err
			}
			if broken {
				entries, smaller = spec.Only, true
				break
			}
		}
		switch {
		case smaller:
			parts = max(2, parts-1)
		case size == 1:
			return nil
		default:
			parts = min(2*parts, len(entries))
		}
	}
	return nil
}

// clients halves the clients and their rate.
func (m *minimizer) clients(ctx context.Context) error {
	for m.best.Spec.Clients > 1 {
		spec := m.best.Spec
		spec.Clients, spec.Rate = spec.Clients/2, spec.Rate/2
		broken, err := m.breaks(ctx, spec)
		if err != nil || !broken {
			return err
		}
	}
	return nil
}
