package kubeflags

import (
	"fmt"

	"github.com/spf13/cobra"
)

// AddOutput registers --output for a command that prints a table or JSON.
func AddOutput(command *cobra.Command, output *string) {
	command.Flags().StringVarP(output, "output", "o", "table", "output format: table or json")
}

// CheckOutput returns an error unless output is a format of AddOutput.
func CheckOutput(output string) error {
	if output != "table" && output != "json" {
		return fmt.Errorf("--output: must be table or json, not %q", output)
	}
	return nil
}
