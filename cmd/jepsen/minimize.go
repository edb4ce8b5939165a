package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/jepsen"
)

func minimizeCommand() *cobra.Command {
	var f runFlags
	var tries int
	command := &cobra.Command{
		Use:   "minimize RUN_DIR",
		Short: "Repeat a failed run with fewer faults and clients, to find the smallest run that still fails",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			spec, err := jepsen.ReadSpec(args[0])
			if err != nil {
				return err
			}
			f.spec.Mode, f.spec.Remote = spec.Mode, spec.Remote
			if err := f.enter(); err != nil {
				return err
			}
			options := f.options(cmd)
			if options.Token, err = f.readToken(); err != nil {
				return err
			}
			m, err := jepsen.Minimize(cmd.Context(), args[0], tries, options)
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "smallest failing configuration after %d runs: workload %s, faults %s, %d clients, using only entries %v of the original fault schedule\n", m.Runs, strings.Join(m.Spec.Workloads, ","),
				strings.Join(m.Spec.Faults(), ","), m.Spec.Clients, m.Spec.Only)
			return printOutcome(cmd, m.Outcome)
		},
	}
	command.Flags().IntVar(&tries, "tries", 3, "how many times to try each smaller configuration before concluding that it does not fail")
	command.Flags().StringVar(&f.token, "token-file", "", "file with the bearer token, if the run used --url (default: the token in $JEPSEN_TOKEN)")
	command.Flags().StringVar(&f.store, "out", "store", "results directory, with a subdirectory for each run")
	return command
}
