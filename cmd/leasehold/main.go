// Command leasehold runs a node, a development cluster or a balancer, and has the tools to operate and benchmark a cluster.
//
// It holds flags, environment, configuration, wiring and the order of shutdown, and no rule of Kubernetes or of Raft.
package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/internal/version"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/bench"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/dev"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/help"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/kubernetes"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/leases"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/move"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/operate"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/proxy"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/serve"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/chart"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/hostconfig"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/status"
)

// Only init is sure to run on the main thread, whose parent-death signal must survive the exec.
func init() {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		process.RelaxTimers()
	}
}

func main() {
	root := rootCommand()
	command, _, err := root.Find(os.Args[1:]) // after an error, it is the last command that was recognized
	// The program that lock runs gets the user's umask and signals, and gives the exit status.
	if err == nil && command.Parent() == root && command.Name() == lock.Name {
		os.Exit(lock.ExitStatus(help.Explain(command, root.Execute(), synonyms)))
	}
	process.PrivateFiles()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	defer tellPanic(command)
	if command, err := root.ExecuteContextC(ctx); err != nil {
		if !errors.Is(err, serve.ErrWouldFail) { // the check has reported it
			tellFailure(command, help.Explain(command, err, synonyms))
		}
		if exit, ok := errors.AsType[*process.ExitError](err); ok {
			os.Exit(exit.Code)
		}
		os.Exit(1)
	}
}

func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "leasehold",
		Short:         "A highly available server for the Kubernetes Lease API",
		Long:          rootLong,
		Example:       rootExample,
		Version:       version.Number,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	checks := hostconfig.Checks{Node: serve.CheckFile, NodeOnHost: serve.CheckFileOnHost, Proxy: proxy.Command}
	config := setup.ConfigCommand(checks.Anywhere)
	config.AddCommand(hostconfig.InstallCommand(checks), hostconfig.ExportCommand())
	cluster := operate.ClusterCommand()
	cluster.AddCommand(status.Command(serve.NodeFlags))
	snapshot := operate.SnapshotCommand()
	snapshot.AddCommand(move.FromEtcdCommand(), move.ToEtcdCommand())
	root.AddCommand(
		bench.Command(),
		chart.Command(serve.CheckFileWithEnvironment, operate.SnapshotCommand()),
		cluster,
		config,
		dev.Command(),
		setup.InitCommand(),
		setup.KubeconfigCommand(),
		kubernetes.Command(),
		leases.Command(),
		lock.Command(),
		move.Command(),
		setup.Command(),
		proxy.Command(),
		operate.RecoverCommand(),
		operate.RepairCommand(),
		serve.Command(),
		snapshot,
		status.Command(serve.NodeFlags),
		version.Command(),
	)
	for _, command := range root.Commands() {
		if !command.Runnable() {
			refuseUnknown(command)
		}
	}
	installHelp(root)
	return root
}

// refuseUnknown makes a group of commands fail if a mistyped subcommand follows. By default cobra prints the group's help and
// exits with 0, or complains about the flags.
func refuseUnknown(group *cobra.Command) {
	group.Args = cobra.NoArgs
	group.FParseErrWhitelist.UnknownFlags = true
	group.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
}
