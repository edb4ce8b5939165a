package serve

import (
	"errors"
	"fmt"
	"os"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cmd/internal/process"
	"github.com/leasehold/leasehold/cmd/internal/settings"
	"github.com/leasehold/leasehold/fsm/seeded"
)

// Command returns the "leasehold serve" command.
func Command() *cobra.Command {
	var (
		config           Config
		untilStdinCloses bool
		check            bool
	)
	command := &cobra.Command{
		Use:   "serve",
		Short: "Run a node of a cluster",
		Long: `Run one node of a Leasehold cluster in the foreground, until it receives SIGINT
or SIGTERM.

To try Leasehold on one machine, use "leasehold dev" instead. To set up a real
cluster, start with "leasehold init": it generates the certificates and a
serve.yaml for each host, and prints the commands that start the nodes.

Each setting is taken from the first of these sources that has it:

  a flag                     --data-dir /var/lib/leasehold
  an environment variable    LEASEHOLD_DATA_DIR=/var/lib/leasehold
  the YAML file in --config  data-dir: /var/lib/leasehold

A node needs the flags marked as required, and a way to authenticate clients,
such as --client-ca-file.

Certificates, tokens, RBAC manifests and the authentication configuration are
reloaded when their files change, and on SIGHUP. Other changes require a
restart. Validate them first with --check.`,
		Example: `  # Run a node with the configuration that "leasehold init" generated
  leasehold serve --config /etc/leasehold/serve.yaml

  # Validate the configuration before a restart
  leasehold serve --check --config /etc/leasehold/serve.yaml

  # Override one setting of the file
  leasehold serve --config /etc/leasehold/serve.yaml --log-level debug`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if check {
				return checkStart(cmd.Flags(), &config, cmd.OutOrStdout())
			}
			hangup := process.Hangups()
			if err := settings.Fill(cmd.Flags(), os.LookupEnv); err != nil {
				return err
			}
			if err := config.Validate(); err != nil {
				return fmt.Errorf("invalid configuration:\n%w", withSettingSources(cmd.Flags(), err))
			}
			config.Complete()
			ctx := cmd.Context()
			if untilStdinCloses {
				ctx = process.UntilClosed(ctx, os.Stdin)
			}
			logger := process.NewLogger(cmd.ErrOrStderr(), config.LogLevel, config.LogFormat)
			process.LogLibraries(logger.Named("library"))
			warnUnknownVariables(cmd.Flags(), logger)
			pid, err := openPIDFile(config.PIDFile)
			if err != nil {
				return err
			}
			defer pid.close()
			err = serve(ctx, config, pid, hangup, logger)
			if errors.Is(err, errStillMember) || errors.Is(err, errRejoin) || diskFull(err) {
				pid.keepAcrossRestart()
				process.Restart(ctx, err, logger) // a new process retries the startup: it rejoins the cluster, or waits for disk space
			}
			return err
		},
	}
	config.register(command.Flags())
	command.Flags().StringVar(&config.file, "config", "", "YAML file with settings; its keys are the names of the other flags")
	command.Flags().BoolVar(&check, "check", false,
		"validate the configuration and its files without starting the node; print all errors and exit with status 1 if there are any")
	process.AddStdinFlag(command.Flags(), &untilStdinCloses)
	return command
}

func warnUnknownVariables(flags *pflag.FlagSet, logger hclog.Logger) {
	if seeded.Instrumented {
		return // the fault injection build reads environment variables that have no flag
	}
	for _, name := range settings.Unknown(flags, os.Environ()) {
		logger.Warn("ignoring environment variable that does not match any flag of `leasehold serve`", "variable", name)
	}
}
