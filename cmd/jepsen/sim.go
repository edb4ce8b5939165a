package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/jepsen"
	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/ledger"
	"github.com/leasehold/leasehold/jepsen/report"
	"github.com/leasehold/leasehold/jepsen/sim"
)

func simCommand() *cobra.Command {
	var (
		o          sim.Options
		out        string
		ledgerPath string
		histories  bool
		jobs       int
		scratch    string
	)
	command := &cobra.Command{
		Use:   "sim",
		Short: "Run a cluster in simulated time, hundreds of times faster than real time",
		Long: "Run nodes, clients and faults in this process, on a simulated clock, and check what clients saw.\n" +
			"There are two modes. By default, --hours of simulated time are split into independent one-hour runs.\n" +
			"A failed run prints its random seed N. To repeat its faults: jepsen sim --seed N --hours 1\n\n" +
			"With --seeds COUNT, run COUNT short trials instead. Each tests Raft and the state machine, without HTTP, under a few seconds of frequent faults.\n" +
			"A failed trial prints its random seed N and saves a trace. To repeat its faults: jepsen sim --seed N --seeds 1\n" +
			"Add --move to make each trial migrate Leases from a simulated etcd to the cluster, and back.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkLedger(ledgerPath); err != nil {
				return err
			}
			if cmd.Flags().Changed("seeds") && o.Seeds < 1 || jobs < 1 {
				return errors.New("--seeds and --jobs must be at least 1")
			}
			// One core is faster for a bubble than several: moving its goroutines between cores costs more than it gains.
			defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
			defer debug.SetGCPercent(debug.SetGCPercent(200))
			o.Keep = func(b sim.Bubble, r sim.Remains) error {
				if b.Report.Verdict == check.Pass && !histories {
					return nil
				}
				return keepBubble(out, b, r, o.Seeds > 0)
			}
			switch {
			case scratch != "":
				return work(cmd.Context(), cmd.OutOrStdout(), o, scratch)
			case o.Seeds > 0:
				pool := &workerPool{jobs: jobs, out: out, histories: histories, stderr: cmd.ErrOrStderr()}
				return runSim(cmd.Context(), cmd.OutOrStdout(), pool.run, o, ledgerPath)
			}
			o.Progress = func(b sim.Bubble, r sim.Result) { printProgress(cmd.ErrOrStderr(), o, b, r) }
			return runSim(cmd.Context(), cmd.OutOrStdout(), sim.Run, o, ledgerPath)
		},
	}
	flags := command.Flags()
	flags.Uint64Var(&o.Seed, "seed", 1, "random seed of the first run, from which the other seeds are derived")
	flags.Float64Var(&o.Hours, "hours", 24, "simulated hours")
	flags.DurationVar(&o.Bubble, "bubble", time.Hour, "simulated duration of one run; --hours is split into independent runs of this length")
	flags.IntVar(&o.Nodes, "nodes", 0, "number of nodes; if 0, each run chooses at random: usually 3, sometimes 5")
	flags.Float64Var(&o.Rate, "rate", sim.DefaultRate, "operations per simulated second")
	flags.BoolVar(&o.KeepGoing, "keep-going", false, "do not stop at the first failure")
	flags.StringVar(&out, "out", "store/sim", "directory for histories and logs of failures")
	flags.StringVar(&ledgerPath, "ledger", "", "append the result to this ledger.jsonl (the record of all runs), and regenerate the summary LEDGER.md next to it")
	flags.BoolVar(&histories, "histories", false, "keep the history and logs of every run, not only of failed ones")
	flags.IntVar(&o.Seeds, "seeds", 0, "instead of simulating --hours, run this many short trials, with consecutive random seeds starting at --seed")
	flags.BoolVar(&o.Move, "move", false, "migrate Leases from a simulated etcd to the cluster and back in each trial; requires --seeds")
	flags.IntVar(&jobs, "jobs", runtime.GOMAXPROCS(0), "number of worker processes that run trials in parallel")
	flags.StringVar(&scratch, "worker", "", "run as a worker process, with this scratch directory")
	flags.Lookup("worker").Hidden = true
	for _, name := range []string{"hours", "bubble", "rate"} {
		command.MarkFlagsMutuallyExclusive("seeds", name)
	}
	return command
}

// runSim simulates, adds the result to the ledger and prints it as the last line. It returns a verdictError unless it is a pass.
func runSim(ctx context.Context, stdout io.Writer, run func(context.Context, sim.Options) (sim.Result, error), o sim.Options, ledgerPath string) error {
	began := time.Now()
	r, err := run(ctx, o)
	if err != nil {
		return err
	}
	if r.Bubbles > 0 {
		if err := record(ledgerPath, simulation(began, o, r)); err != nil {
			return err
		}
	}
	for _, state := range slices.Sorted(maps.Keys(r.Reached)) {
		fmt.Fprintf(stdout, "%7d trials reached the state: %s\n", r.Reached[state], state)
	}
	fmt.Fprintln(stdout, r.Sentence)
	return errorUnlessPass(r.Verdict)
}

// simulation returns a result as an entry of the ledger.
func simulation(began time.Time, o sim.Options, r sim.Result) ledger.Entry {
	e := jepsen.NewEntry(ledger.Sim, began, o.Seed)
	e.Faults, e.Operations, e.Verdict, e.Sentence = r.Faults, r.Operations, r.Verdict, r.Sentence
	e.Simulated, e.Seconds = r.Simulated.Seconds(), r.Took.Seconds()
	switch {
	case o.Move:
		e.Figures = ledger.Figures{ledger.MoveSeeds: float64(r.Bubbles)}
	case o.Seeds > 0:
		e.Figures = ledger.Figures{ledger.CoreSeeds: float64(r.Bubbles)}
	}
	return e
}

func printProgress(stderr io.Writer, o sim.Options, b sim.Bubble, r sim.Result) {
	fmt.Fprintf(stderr, "simulated %s of %s (real time: %s); last run (seed %d, %d nodes): %s, took %s\n", r.Simulated.Round(time.Minute),
		time.Duration(o.Hours*float64(time.Hour)).Round(time.Minute), r.Took.Round(time.Second), b.Seed, b.Nodes, b.Report.Verdict, b.Took.Round(100*time.Millisecond))
}

// keepBubble writes the history, the logs and the report of a bubble to a directory named for its seed. A trial has only its trace.
func keepBubble(out string, b sim.Bubble, r sim.Remains, trial bool) error {
	dir := filepath.Join(out, strconv.FormatUint(b.Seed, 10))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if trial {
		return report.WriteFile(dir, traceFile, r.WriteLogs)
	}
	return errors.Join(
		report.WriteFile(dir, "history.jsonl", r.WriteHistory),
		report.WriteFile(dir, "nodes.log", r.WriteLogs),
		report.WriteJSON(dir, report.ResultsFile, b.Report),
	)
}
