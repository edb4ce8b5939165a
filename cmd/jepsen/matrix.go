package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/jepsen"
	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/ledger"
	"github.com/leasehold/leasehold/jepsen/nemesis"
)

func matrixCommand() *cobra.Command {
	var f runFlags
	var keepGoing bool
	m := jepsen.Matrix{}
	command := &cobra.Command{
		Use:   "matrix",
		Short: "Cycle through combinations of workload, faults and cluster size for a given time",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.complete("leasehold"); err != nil {
				return err
			}
			if err := f.enter(); err != nil {
				return err
			}
			m.Base, m.Seed = f.spec, f.spec.Seed
			if len(m.Singles) == 0 {
				for _, k := range nemesis.Kinds() {
					m.Singles = append(m.Singles, k.Name)
				}
			}
			if len(m.Pairs) == 0 {
				m.Pairs = jepsen.UsualPairs()
			}
			return runMatrix(cmd, &f, m, keepGoing)
		},
	}
	f.add(command)
	flags := command.Flags()
	flags.DurationVar(&m.Budget, "budget", 2*time.Hour, "time after which no new run is started")
	flags.BoolVar(&keepGoing, "keep-going", false, "continue after a run that violated a guarantee or could not be checked")
	flags.StringSliceVar(&m.Workloads, "workload", jepsen.Workloads(), "workloads to cycle through")
	flags.StringSliceVar(&m.Singles, "nemesis", nil, "kinds of faults to cycle through (default all)")
	flags.StringSliceVar(&m.Pairs, "pair", nil, "pairs of simultaneous faults to cycle through, each as kind+kind (default a built-in list)")
	flags.IntSliceVar(&m.Sizes, "sizes", []int{3, 5}, "cluster sizes to cycle through")
	return command
}

// maxFailedInARow is the number of runs in a row that could not be done after which a matrix ends.
const maxFailedInARow = 3

func runMatrix(cmd *cobra.Command, f *runFlags, m jepsen.Matrix, keepGoing bool) error {
	fmt.Fprintln(cmd.OutOrStdout(), m)
	began, worst := time.Now(), check.Pass
	tally := make(map[check.Verdict]int)
	runs, undone, failedInARow := 0, 0, 0
	var impossible error
	for spec := range m.Specs {
		if time.Since(began)+spec.Duration > m.Budget || cmd.Context().Err() != nil {
			break
		}
		runs++
		fmt.Fprintf(cmd.OutOrStdout(), "\nrun %d: workload %s, faults %s, %d nodes, seed %d\n", runs, strings.Join(spec.Workloads, ","),
			strings.Join(spec.Faults(), ","), spec.Nodes, spec.Seed)
		err := f.runOne(cmd, ledger.Matrix, spec)
		if errors.Is(err, nemesis.ErrUnsupported) {
			fmt.Fprintf(cmd.OutOrStdout(), "skipped: %v\n", err)
			m.LeaveOut(spec)
			impossible = err
			runs--
			continue
		}
		verdict := verdictError{check.Pass}
		failedInARow++
		switch {
		case err == nil, errors.As(err, &verdict):
			failedInARow = 0
			tally[verdict.verdict]++
			worst = check.Worse(worst, verdict.verdict)
		case failedInARow == maxFailedInARow || cmd.Context().Err() != nil:
			return err
		default:
			fmt.Fprintf(cmd.ErrOrStderr(), "jepsen: run %d failed with an error: %v\n", runs, err)
			undone++
		}
		if (worst == check.Broken || worst == check.Unknown) && !keepGoing {
			break
		}
	}
	if runs == 0 && impossible != nil {
		return fmt.Errorf("none of the selected faults can be injected: %w", impossible)
	}
	fmt.Fprintf(cmd.OutOrStdout(), "\nmatrix finished in %v: %d passed, %d broke a guarantee, %d unknown (inconclusive), %d invalid (tested too little), %d failed with an error\n", time.Since(began).Round(time.Second),
		tally[check.Pass], tally[check.Broken], tally[check.Unknown], tally[check.Invalid], undone)
	if undone > 0 {
		worst = check.Worse(worst, check.Invalid)
	}
	return errorUnlessPass(worst)
}
