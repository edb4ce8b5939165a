// Command jepsen injects faults into clusters and judges what clients saw meanwhile.
//
// It holds flags and wiring; the harness is in package jepsen.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	"k8s.io/klog/v2"

	"github.com/leasehold/leasehold/jepsen/check"
)

// The exit codes: 0 for a pass, 1 for a broken guarantee, 2 for unknown, 3 for invalid, 4 for a command that could not do
// its work.
const commandFailed = 4

// verdictError is a verdict other than pass. Its explanation has been printed.
type verdictError struct{ verdict check.Verdict }

func (e verdictError) Error() string { return "the verdict is " + string(e.verdict) }

// errorUnlessPass returns a verdictError, or nil for a pass.
func errorUnlessPass(verdict check.Verdict) error {
	if verdict == check.Pass {
		return nil
	}
	return verdictError{verdict}
}

func main() {
	klog.SetLogger(logr.Discard()) // client-go would log each request that a fault breaks
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	err := rootCommand().ExecuteContext(ctx)
	stop()
	os.Exit(exitCode(err))
}

func exitCode(err error) int {
	var verdict verdictError
	switch {
	case err == nil:
		return 0
	case errors.Is(err, context.Canceled):
		fmt.Fprintln(os.Stderr, "jepsen: interrupted; an unfinished run has no report")
		return commandFailed
	case !errors.As(err, &verdict):
		fmt.Fprintf(os.Stderr, "jepsen: %v\n", err)
		return commandFailed
	}
	return map[check.Verdict]int{check.Broken: 1, check.Unknown: 2, check.Invalid: 3}[verdict.verdict]
}

func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "jepsen",
		Short: "Inject faults into a Leasehold cluster, and check what its clients saw",
		Long: `Inject faults into a Leasehold cluster, and check what its clients saw.

Exit codes: 0 pass, 1 a guarantee was violated, 2 unknown (the checks were inconclusive), 3 invalid (the run tested too little), 4 the command failed.`,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.AddCommand(runCommand(), matrixCommand(), checkCommand(), selftestCommand(), simCommand(), serveCommand(), minimizeCommand(), kindsCommand(), floodCommand(), fleetCommand(), ledgerCommand())
	return root
}
