package main

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/jepsen"
	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/ledger"
)

func selftestCommand() *cobra.Command {
	var f runFlags
	var names []string
	var seeds int
	var slow bool
	var patience float64
	command := &cobra.Command{
		Use:   "selftest",
		Short: "Check that jepsen detects each deliberate (seeded) bug in a test build of the server",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if seeds < 1 {
				return fmt.Errorf("--seeds must be at least 1, not %d", seeds)
			}
			if err := f.complete("leasehold-instrumented"); err != nil {
				return err
			}
			if err := instrumented(f.spec.Binary); err != nil {
				return err
			}
			bugs, err := chooseBugs(names, slow)
			if err != nil {
				return err
			}
			if err := f.enter(); err != nil {
				return err
			}
			for i := range bugs {
				bugs[i].Within = time.Duration(patience * float64(bugs[i].Within))
			}
			return selftest(cmd, &f, bugs, seeds)
		},
	}
	f.add(command)
	command.Flags().StringSliceVar(&names, "bug", nil, "names of the deliberate bugs to test (default all; slow ones are included only with --slow)")
	command.Flags().IntVar(&seeds, "seeds", 1, "number of consecutive random seeds to try, starting at --seed; each bug must be caught with every seed")
	command.Flags().BoolVar(&slow, "slow", false, "also try the bugs that take minutes to catch")
	command.Flags().Float64Var(&patience, "patience", 1, "multiply the time allowed for catching each bug by this factor; raise it on a busy machine")
	return command
}

// instrumented returns an error unless a server has seeded bugs that can be switched on.
func instrumented(binary string) error {
	out, err := exec.Command(binary, "version").CombinedOutput()
	if err != nil {
		return fmt.Errorf("failed to run `%s version`: %w: %s", binary, err, out)
	}
	if !strings.Contains(string(out), "instrumented") {
		return fmt.Errorf("%s is not a test build with deliberate bugs: build one with `make instrumented`", binary)
	}
	return nil
}

func chooseBugs(names []string, slow bool) ([]jepsen.Bug, error) {
	var chosen []jepsen.Bug
	var all []string
	for _, b := range jepsen.Bugs() {
		all = append(all, b.Name)
		if slices.Contains(names, b.Name) || len(names) == 0 && (slow || !b.Slow) {
			chosen = append(chosen, b)
		}
	}
	if len(names) > 0 && len(chosen) != len(names) {
		return nil, fmt.Errorf("--bug: unknown or repeated bug name in %s; the bugs are %s", strings.Join(names, ", "), strings.Join(all, ", "))
	}
	return chosen, nil
}

// selftest tries each bug with that number of seeds, after the same run without the bug, and adds the trials to the ledger.
func selftest(cmd *cobra.Command, f *runFlags, bugs []jepsen.Bug, seeds int) error {
	options := f.options(cmd)
	out := cmd.OutOrStdout()
	var table strings.Builder
	caught, tried := 0, 0
	for _, bug := range bugs {
		if err := jepsen.Control(cmd.Context(), bug, f.spec.Seed, f.spec, options); err != nil {
			if cmd.Context().Err() != nil {
				return err
			}
			entry := jepsen.NewEntry(ledger.SelfTest, time.Now(), f.spec.Seed)
			entry.Verdict, entry.Sentence = check.Unknown, err.Error()
			return errors.Join(err, record(f.ledger, entry))
		}
		var trials []jepsen.Trial
		for i := range seeds {
			trial, err := jepsen.Try(cmd.Context(), bug, f.spec.Seed+uint64(i), f.spec, options)
			if err != nil {
				return err
			}
			fmt.Fprintln(out, trial)
			trials = append(trials, trial)
		}
		if trials[0].Skipped {
			fmt.Fprintf(&table, "%-26s skipped, because its fault cannot be injected here; try sudo\n", bug.Name)
			continue
		}
		tried++
		if err := record(f.ledger, jepsen.TrialsEntry(trials)); err != nil {
			return err
		}
		row := jepsen.Sum(trials)
		caught += row.Caught
		fmt.Fprintf(&table, "%-26s %3d of %-3d detected, time to detect: median %3.0f s  worst %3.0f s  limit %.0f s\n", bug.Name, row.Caught, seeds, row.Median.Seconds(), row.Worst.Seconds(), bug.Within.Seconds())
	}
	fmt.Fprintf(out, "\n%s%d of %d seeded bugs caught; the %d control runs without bugs broke no guarantee\n", table.String(), caught, len(bugs)*seeds, tried)
	if caught < tried*seeds {
		return verdictError{check.Broken}
	} else if tried < len(bugs) {
		return verdictError{check.Invalid}
	}
	return nil
}
