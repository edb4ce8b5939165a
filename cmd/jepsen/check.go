package main

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/jepsen"
)

func checkCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "check RUN_DIR",
		Short: "Check the recorded operations of an earlier run again, with this version's checks",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			outcome, err := jepsen.Rejudge(args[0])
			if err != nil {
				return err
			}
			return printOutcome(cmd, outcome)
		},
	}
}
