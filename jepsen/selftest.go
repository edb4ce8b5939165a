package jepsen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// Trial is one attempt to catch a seeded bug.
type Trial struct {
	Bug    string
	Seed   uint64
	Began  time.Time
	Caught bool
	Runs   int           // number of runs in the trial
	Took   time.Duration // duration of all runs
	Dir    string        // of the last run
	// Broken are the guarantees that the last run broke.
	Broken   []string
	Sentence string
	Skipped  bool // the bug needs a fault that cannot be injected here; Sentence says which
}

// String returns the trial in one line.
func (t Trial) String() string {
	if t.Skipped {
		return fmt.Sprintf("SKIPPED %-26s %s", t.Bug, t.Sentence)
	}
	if !t.Caught {
		return fmt.Sprintf("MISSED  %-26s seed %d: not detected in %d runs and %.0f s; last result: %s", t.Bug, t.Seed, t.Runs, t.Took.Seconds(), t.Sentence)
	}
	return fmt.Sprintf("caught  %-26s seed %d: detected in %.0f s and %d runs: %s", t.Bug, t.Seed, t.Took.Seconds(), t.Runs, t.Sentence)
}

// Tally sums up several trials of one bug. Median and Worst are the durations of those that caught it, or 0 if none did.
type Tally struct {
	Caught        int
	Median, Worst time.Duration
}

// Sum returns the tally of some trials.
func Sum(trials []Trial) Tally {
	var took []time.Duration
	for _, t := range trials {
		if t.Caught {
			took = append(took, t.Took)
		}
	}
	if len(took) == 0 {
		return Tally{}
	}
	slices.Sort(took)
	return Tally{Caught: len(took), Median: took[len(took)/2], Worst: took[len(took)-1]}
}

// trialEnding bounds the wait for a cluster to recover, because a bug may have ruined it for good.
const trialEnding = 4 * time.Second

// trialLength is how long clients work in one run against a seeded bug.
const trialLength = 8 * time.Second

// Try runs a server with a seeded bug, again and again, until the bug is caught or its time is over. base holds the settings that the bug
// does not determine, such as binary and mode.
func Try(ctx context.Context, bug Bug, seed uint64, base Spec, options Options) (Trial, error) {
	began := time.Now()
	t := Trial{Bug: bug.Name, Seed: seed, Began: began}
	spec := bug.spec(base)
	for !t.Caught && time.Since(began) < bug.Within {
		spec.Seed = seed + uint64(t.Runs)*1000
		t.Runs++
		outcome, err := Run(ctx, spec, options)
		t.Dir, t.Took = outcome.Dir, time.Since(began)
		if errors.Is(err, nemesis.ErrUnsupported) {
			t.Skipped, t.Sentence = true, err.Error()
			return t, nil
		}
		if err != nil {
			return t, err
		}
		t.Broken, t.Sentence = brokenGuarantees(outcome.Report), outcome.Report.Sentence
		t.Caught = t.Took <= bug.Within && slices.ContainsFunc(t.Broken, func(g string) bool { return slices.Contains(bug.Guarantees, g) })
	}
	return t, nil
}

// Control does the same run on a server without the bug, and then a run with the bug under the faults in Hides alone. If either breaks a
// guarantee, catching the bug proves nothing, and Control returns an error.
func Control(ctx context.Context, bug Bug, seed uint64, base Spec, options Options) error {
	spec := bug.spec(base)
	spec.Seed, spec.Env = seed, base.Env
	spec.Ending = 0 // the cluster is not ruined, so it gets the usual time to recover
	if err := requireUnbroken(ctx, spec, options, "the control run without the bug "+bug.Name); err != nil || len(bug.Hides) == 0 {
		return err
	}
	spec = bug.spec(base)
	spec.Seed, spec.Nemesis, spec.Ending = seed, bug.Hides, 0
	return requireUnbroken(ctx, spec, options, "the control run for the bug "+bug.Name+" (with faults that should not expose it: "+strings.Join(bug.Hides, ", ")+")")
}

// requireUnbroken returns an error if a run breaks a guarantee.
func requireUnbroken(ctx context.Context, spec Spec, options Options, which string) error {
	outcome, err := Run(ctx, spec, options)
	if err != nil && !errors.Is(err, nemesis.ErrUnsupported) {
		return err
	}
	if outcome.Report.Verdict == check.Broken {
		return fmt.Errorf("the self-test is invalid because %s also broke a guarantee: %s; see %s", which, outcome.Report.Sentence, outcome.Dir)
	}
	return nil
}

// spec returns the run that should catch the bug.
func (b Bug) spec(base Spec) Spec {
	s := base
	s.Workloads, s.Nemesis, s.Pairs = b.Workloads, b.Nemesis, b.Pairs
	s.Flags = append(slices.Clone(base.Flags), b.Flags...)
	s.Env = append(slices.Clone(base.Env), BugVariable+"="+b.Name)
	s.Duration, s.Recovery = cmp.Or(b.Duration, trialLength), time.Second
	s.Ending = trialEnding
	if b.Slow {
		s.Duration = cmp.Or(b.Duration, 4*trialLength)
	}
	s.Calm, s.Protocol = b.Calm, cmp.Or(b.Protocol, s.Protocol)
	s.Interval, s.Rate = cmp.Or(b.Interval, 2*time.Second), cmp.Or(b.Rate, s.Rate)
	return s
}

// brokenGuarantees returns the guarantees that a report has as broken, each once.
func brokenGuarantees(report check.Report) []string {
	var broken []string
	for _, f := range report.Findings() {
		if f.Verdict == check.Broken && !slices.Contains(broken, f.Guarantee) {
			broken = append(broken, f.Guarantee)
		}
	}
	return broken
}
