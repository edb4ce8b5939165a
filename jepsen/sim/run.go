package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/httpapi/discovery"
	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// Run simulates one bubble after another until the hours or the seeds are over, ctx ends, or, without KeepGoing, a bubble does not pass. An error
// means that the simulation itself failed; broken guarantees are in the result.
//
// It must not be called from a test in the same process.
func Run(ctx context.Context, o Options) (Result, error) {
	var r Result
	var failure error
	err := withTest(func(t *testing.T) { r, failure = run(ctx, t, o) })
	return r, cmp.Or(failure, err)
}

// run is Run within a test.
func run(ctx context.Context, t *testing.T, o Options) (Result, error) {
	r := Result{Verdict: check.Pass, Faults: make(map[string]int)}
	if err := o.validate(); err != nil {
		return r, err
	}
	o = o.withDefaults()
	bubbles := hours
	if o.Seeds > 0 {
		bubbles = trials
	}
	began := time.Now()
	for b, err := range bubbles(ctx, t, o) {
		if err != nil {
			return r, fmt.Errorf("simulation with seed %d: %w", b.Seed, err)
		}
		r.Add(b)
		r.Took = time.Since(began)
		if o.Progress != nil {
			o.Progress(b, r)
		}
		if b.Report.Verdict != check.Pass && !o.KeepGoing {
			break
		}
	}
	r.Conclude()
	return r, nil
}

// hours yields the bubbles into which Options.Hours is divided.
func hours(ctx context.Context, t *testing.T, o Options) iter.Seq2[Bubble, error] {
	return func(yield func(Bubble, error) bool) {
		documents, err := discovery.New("simulated", discovery.Served()...)
		if err != nil {
			yield(Bubble{Seed: o.Seed}, err)
			return
		}
		whole := time.Duration(o.Hours * float64(time.Hour))
		count := max(1, int((whole+o.Bubble/2)/o.Bubble))
		for i, seed := 0, o.Seed; i < count && ctx.Err() == nil; i, seed = i+1, next(seed) {
			p := newPlan(seed, o, documents)
			p.duration = whole / time.Duration(count)
			if !yield(p.bubble(ctx, t, o)) {
				return
			}
		}
	}
}

// trials yields a trial for each of Options.Seeds.
func trials(ctx context.Context, t *testing.T, o Options) iter.Seq2[Bubble, error] {
	return func(yield func(Bubble, error) bool) {
		draw := newTrial
		if o.Move {
			draw = newMoveTrial
		}
		for i := range uint64(o.Seeds) {
			if ctx.Err() != nil || !yield(draw(o.Seed+i, o).bubble(t, o)) {
				return
			}
		}
	}
}

// next returns the seed of the following bubble, so that each bubble can be run again alone.
func next(seed uint64) uint64 {
	seed += 0x9e3779b97f4a7c15
	seed = (seed ^ seed>>30) * 0xbf58476d1ce4e5b9
	seed = (seed ^ seed>>27) * 0x94d049bb133111eb
	return (seed ^ seed>>31) >> 32 // short enough to type
}

// bubble simulates and judges one plan.
func (p plan) bubble(ctx context.Context, t *testing.T, o Options) (Bubble, error) {
	began := time.Now()
	left, err := simulate(t, ctx, p)
	remains := Remains{left.events, p.logs}
	if err != nil {
		if o.Keep != nil {
			err = errors.Join(err, o.Keep(Bubble{Seed: p.seed, Nodes: p.nodes}, remains))
		}
		return Bubble{Seed: p.seed}, err
	}
	b := Bubble{Seed: p.seed, Nodes: p.nodes, Simulated: time.Duration(left.history.End), Report: p.judge(left)}
	b.Took = time.Since(began)
	if o.Keep != nil {
		err = o.Keep(b, remains)
	}
	return b, err
}

// Add adds a bubble to the result, which may be the zero value.
func (r *Result) Add(b Bubble) {
	if r.Faults == nil {
		r.Verdict, r.Faults = check.Pass, make(map[string]int)
	}
	counts := b.Report.Counts
	r.Bubbles++
	r.Simulated += b.Simulated
	r.Operations += counts["operations"]
	r.Unknown += counts["operations.info"]
	r.Events += counts["events"]
	for _, kind := range nemesis.Kinds() {
		if n := counts["faults."+kind.Name]; n > 0 {
			r.Faults[kind.Name] += n
		}
	}
	r.addReached(counts)
	r.Elections += counts[countElections]
	r.Restarts += counts[countRestarts]
	r.Snapshots += counts[countSnapshots]
	if b.Report.Verdict != check.Pass {
		r.Failures = append(r.Failures, b)
		r.Verdict = check.Worse(r.Verdict, b.Report.Verdict)
	}
}

// Conclude writes the result's sentence. A run of many trials that has missed a rare state becomes invalid.
func (r *Result) Conclude() {
	faults := 0
	for _, n := range r.Faults {
		faults += n
	}
	times := 0.0
	if r.Took > 0 {
		times = r.Simulated.Seconds() / r.Took.Seconds()
	}
	r.Sentence = fmt.Sprintf("%s simulated in %s (%.0fx real time): %d operations, %d events, %d faults, %d elections, %d restarts, %d snapshots",
		r.Simulated.Round(time.Second), r.Took.Round(time.Second), times, r.Operations, r.Events, faults, r.Elections, r.Restarts, r.Snapshots)
	if r.Reached != nil {
		r.Sentence = fmt.Sprintf("%d seeds, %s", r.Bubbles, r.Sentence)
	}
	switch missed := r.missed(); {
	case len(r.Failures) > 0:
		first := r.Failures[0]
		r.Sentence = fmt.Sprintf("FAIL seed %d: %s; %s", first.Seed, first.Report.Sentence, r.Sentence)
	case len(missed) > 0:
		r.Verdict = check.Invalid
		r.Sentence = fmt.Sprintf("FAIL no seed reached these required states: %s; %s", strings.Join(missed, "; "), r.Sentence)
	default:
		r.Sentence = "PASS " + r.Sentence
	}
}
