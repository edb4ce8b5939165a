// Package commandtest runs commands of leasehold within the process of a test.
package commandtest

import (
	"bytes"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

// Program makes a command with all its subcommands. Each run takes a new one, since cobra keeps the flags of the last.
type Program func() *cobra.Command

// Of returns a program that has these commands alone.
func Of(commands ...func() *cobra.Command) Program {
	return func() *cobra.Command {
		root := &cobra.Command{Use: "leasehold", SilenceUsage: true, SilenceErrors: true}
		for _, command := range commands {
			root.AddCommand(command())
		}
		return root
	}
}

// Run runs a command line and returns its standard output.
func (p Program) Run(t *testing.T, args ...string) (string, error) {
	t.Helper()
	out, _, err := p.run(t, args)
	return out, err
}

// MustRun returns the standard output of a command line that has to succeed.
func (p Program) MustRun(t *testing.T, args ...string) string {
	t.Helper()
	out, _, err := p.run(t, args)
	require.NoError(t, err)
	return out
}

// Messages returns the standard error of a command line that has to succeed.
func (p Program) Messages(t *testing.T, args ...string) string {
	t.Helper()
	_, messages, err := p.run(t, args)
	require.NoError(t, err)
	return messages
}

func (p Program) run(t *testing.T, args []string) (out, messages string, err error) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	root := p()
	root.SetArgs(args)
	root.SetOut(&stdout)
	root.SetErr(&stderr)
	err = root.ExecuteContext(t.Context())
	return stdout.String(), stderr.String(), err
}
