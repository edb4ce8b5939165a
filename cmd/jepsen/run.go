package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/jepsen"
	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/ledger"
	"github.com/leasehold/leasehold/jepsen/nemesis"
	"github.com/leasehold/leasehold/jepsen/report"
)

func runCommand() *cobra.Command {
	var f runFlags
	command := &cobra.Command{
		Use:   "run",
		Short: "Start a cluster, inject faults, and check the responses that clients got",
		Example: `  jepsen run --workload mixed --nemesis kill,partition,pause --time-limit 60s
  jepsen run --workload register --pair pause-leader+partition-one-way --seed 7
  jepsen run --protocol etcd --nemesis kill,partition,pause
  jepsen run --workload holders --nemesis one-node,flood
  jepsen run --workload holders --hosts 5000 --nemesis leader-killed,leader-frozen,all-nodes
  jepsen run --workload lock --nemesis kill,partition,pause --rate 50
  jepsen run --workload register,list,watch --url https://127.0.0.1:6443 --token-file token --ca-file ca.crt`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.complete("leasehold"); err != nil {
				return err
			}
			if err := f.completeHolders(cmd); err != nil {
				return err
			}
			if err := f.spec.Validate(); err != nil {
				return err
			}
			if err := f.enter(); err != nil {
				return err
			}
			return f.runOne(cmd, ledger.Run, f.spec)
		},
	}
	f.add(command)
	f.addRemote(command)
	f.addHolders(command)
	command.Flags().StringSliceVar(&f.spec.Workloads, "workload", []string{"mixed"}, "client workloads: "+strings.Join(jepsen.Workloads(), ", ")+". The workload \"holders\" must run alone; it checks that leader-election clients keep their Leases during faults")
	command.Flags().StringSliceVar(&f.spec.Nemesis, "nemesis", nil, "faults to inject: names of fault kinds or fault families from \"jepsen kinds\". Each is scheduled independently (default none)")
	command.Flags().StringSliceVar(&f.spec.Pairs, "pair", nil, "two kinds of faults that start together, as kind+kind")
	return command
}

// runOne does one run, prints its verdict and adds it to the ledger. A run that fails is added too, unless the cluster could have none of its
// faults.
func (f *runFlags) runOne(cmd *cobra.Command, kind string, spec jepsen.Spec) error {
	options := f.options(cmd)
	began := time.Now()
	outcome, err := jepsen.Run(cmd.Context(), spec, options)
	if err != nil {
		if cmd.Context().Err() != nil || errors.Is(err, nemesis.ErrUnsupported) {
			return err
		}
		entry := jepsen.NewEntry(kind, began, spec.Seed)
		entry.Workload, entry.Seconds = spec.Work(), time.Since(began).Seconds()
		entry.Verdict, entry.Sentence = check.Invalid, "failed with an error: "+err.Error()
		return errors.Join(err, record(f.ledger, entry))
	}
	entry, err := outcome.Entry(kind)
	if err != nil {
		return err
	}
	if err := record(f.ledger, entry); err != nil {
		return err
	}
	return printOutcome(cmd, outcome)
}

// printOutcome prints the result of a run; the last line is the verdict. It returns a verdictError unless that is a pass.
func printOutcome(cmd *cobra.Command, outcome jepsen.Outcome) error {
	fmt.Fprint(cmd.OutOrStdout(), outcome.Report.Losses)
	for _, result := range outcome.Report.Results {
		if result.Checker == "fleet" {
			fmt.Fprint(cmd.OutOrStdout(), result.Note)
		}
	}
	if figures := outcome.Figures.String(); figures != "" {
		fmt.Fprintln(cmd.OutOrStdout(), figures)
	}
	results, err := report.ReadResults(outcome.Dir)
	if err != nil {
		return err
	}
	fmt.Fprintln(cmd.OutOrStdout(), outcome.Coverage)
	for _, g := range results.Guarantees {
		fmt.Fprintf(cmd.OutOrStdout(), "%-12s %s\n%-12s %s\n", g.Status+":", g.Text, "", g.Evidence)
		if g.Command != "" {
			fmt.Fprintf(cmd.OutOrStdout(), "%-12s To check it: %s\n", "", g.Command)
		}
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s %s; see %s\n", strings.ToUpper(string(results.Verdict)), results.Sentence,
		filepath.Join(outcome.Dir, "index.html"))
	return errorUnlessPass(outcome.Report.Verdict)
}
