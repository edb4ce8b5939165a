// Package lock is the command lock, which runs a program while it holds a Lease.
//
// Package contend holds the Lease, and package guard ends the program. This package turns each acknowledged renewal into deadlines, and
// releases the Lease only when the program and its descendants have ended.
package lock

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cmd/internal/kubeflags"
	"github.com/leasehold/leasehold/cmd/internal/leasename"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/contend"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/guard"
	_ "github.com/leasehold/leasehold/cmd/leasehold/internal/lock/startup" // defers the garbage collector
)

// Name is the command's.
const Name = "lock"

const (
	// shortestDuration leaves room for a request that times out and its retry before the first deadline.
	shortestDuration = 15 * time.Second
	longestDuration  = 24 * time.Hour
	longestKey       = 1024 // bytes

	defaultGracePeriod = 30 * time.Second // a Pod's
	longestGracePeriod = 365 * day
)

// Values of --signal-mode.
const (
	signalGroup   = "group"
	signalCommand = "command"
)

type options struct {
	kube                              kubeflags.Flags
	name, namespace, once, signalMode string
	duration, wait, gracePeriod       time.Duration
	quiet, keepDetached               bool
	command                           []string
}

const long = `Run a command while holding a Lease, so that only one host runs it at a time: a
distributed lock for cron jobs and services.

lock waits for the Lease, starts the command, and releases the Lease when the
command and its child processes have exited. If lock cannot renew the Lease, it
terminates those processes before another host can take over. The command gets a
fencing token in LEASE_TOKEN. To see where the command last ran and whether it
succeeded, use "leasehold leases NAME".

lock works with Leasehold and with any Kubernetes cluster, and needs permission
to get, watch, create and update the Lease. On Leasehold, "leasehold kubeconfig
--user USER --lock NAME" creates a user with these permissions. A renewed
kubeconfig is reloaded without a restart.

The exit status is normally the command's, or 128 + the signal that terminated
it. lock also has its own exit statuses:
    0   --once skipped the command, because it has already started with this key
   75   --wait timed out
  124   the Lease was lost, and the command was terminated
  125   lock itself failed
  126   the command cannot be run
  127   the command was not found`

const example = `  # Run a job on one host at a time
  leasehold lock backup -- ./backup

  # Run it once a day, however many hosts have this line in their crontab
  leasehold lock backup -q --keep-detached --wait 10m \
    --once "$(date +%F)" -- ./backup

  # Run it once an hour, in UTC because a local hour repeats in autumn
  leasehold lock backup -q --keep-detached --wait 10m \
    --once "$(date -u +%FT%H)" -- ./backup

  # Run a service on one host, with standbys on the others
  leasehold lock jobs/scheduler --signal-mode command -- ./scheduler`

// Command returns the command lock. Its caller leaves the umask and all signals alone, and passes its error to ExitStatus.
func Command() *cobra.Command {
	var o options
	command := &cobra.Command{
		Use:     Name + " [NAMESPACE/]NAME [flags] -- COMMAND [ARGUMENT...]",
		Short:   "Run a command on one host at a time, under a distributed lock",
		Long:    long,
		Example: example,
		Args: func(cmd *cobra.Command, args []string) error {
			if o.once == "--" { // as from an empty variable without quotes
				return errors.New("--once: the key is missing")
			}
			if cmd.ArgsLenAtDash() != 1 || len(args) < 2 {
				return errors.New("expected the Lease name, then --, then the command: leasehold lock NAME -- COMMAND")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			o.command = args[1:]
			if o.namespace, o.name, err = leasename.Parse(args[0], o.namespace); err != nil {
				return err
			}
			if err := o.validate(cmd.Flags().Changed("once")); err != nil {
				return err
			}
			if !cmd.Flags().Changed("wait") {
				o.wait = contend.Forever
			}
			if _, err := guard.Find(o.command[0]); err != nil { // before it uses up a key or a turn
				return err
			}
			credentials, err := loadCredentials(&o.kube)
			if err != nil {
				return err
			}
			o.namespace = cmp.Or(o.namespace, credentials.contexts[0].Namespace, "default")
			return o.run(credentials, cmd.ErrOrStderr())
		},
	}
	o.kube.Add(command)
	flags := command.Flags()
	flags.DurationVar(&o.duration, "duration", shortestDuration,
		"Lease duration (15s to 24h, in whole seconds): how long others wait to take over if the holder stops renewing")
	flags.DurationVar(&o.wait, "wait", 0, "how long to wait for the Lease, such as 0 or 5m; exit with status 75 if a live client still holds the Lease after this time (default no limit)")
	flags.DurationVar(&o.gracePeriod, "grace-period", defaultGracePeriod,
		"how long child processes may keep running after the command exits; the Lease stays held meanwhile. They also get this long when lock receives a stop signal")
	flags.BoolVar(&o.keepDetached, "keep-detached", false,
		"let the command's detached (setsid) processes, such as gpg-agent or a shared ssh connection, keep running after the Lease is released. Applies only if the command exits on its own")
	flags.StringVar(&o.signalMode, "signal-mode", signalGroup,
		`where to forward signals: "group" (the command's process group) or "command" (only the command's own process). In the mode "command", lock ignores HUP, USR1 and USR2 while it waits`)
	flags.StringVar(&o.once, "once", "",
		"key that identifies this run, such as today's date. The command is skipped if it already ran with this key (even if it failed). lock fails if the key sorts before the previous one")
	flags.BoolVarP(&o.quiet, "quiet", "q", false, "print only warnings and errors")
	flags.StringVarP(&o.namespace, "namespace", "n", "", "namespace of the Lease (default the kubeconfig context's namespace, or \"default\")")
	command.InitDefaultHelpFlag()
	flags.Lookup("help").Value = ownHelp{flags.Lookup("help").Value, flags}
	return command
}

// ownHelp ignores a -h that follows a command without --, as in "lock NAME df -h". The help would exit with 0, although nothing has run.
type ownHelp struct {
	pflag.Value
	flags *pflag.FlagSet
}

func (h ownHelp) Set(value string) error {
	if h.flags.NArg() > 1 {
		return nil
	}
	return h.Value.Set(value)
}

func (o options) validate(hasKey bool) error {
	switch {
	case o.duration < shortestDuration || o.duration > longestDuration || o.duration%time.Second != 0:
		return fmt.Errorf("--duration: must be whole seconds from 15s to 24h, not %v", o.duration)
	case o.wait < 0:
		return fmt.Errorf("--wait: must not be negative, but is %v", o.wait)
	case o.gracePeriod < 0 || o.gracePeriod > longestGracePeriod:
		return fmt.Errorf("--grace-period: must be from 0 to 8760h, not %v", o.gracePeriod)
	case o.signalMode != signalGroup && o.signalMode != signalCommand:
		return fmt.Errorf("--signal-mode: must be group or command, not %q", o.signalMode)
	case hasKey && o.once == "": // as from a $(...) that failed
		return errors.New("--once: the key is empty")
	case strings.HasPrefix(o.once, "-") || strings.ContainsAny(o.once, "$`%{"): // the job would run once, and be skipped from then on
		return fmt.Errorf("--once: the key %.80q was not expanded by a shell, or is missing; it must not start with - or contain $, `, %% or {. "+
			"In a systemd unit or a container, start lock with sh -c", o.once)
	case len(o.once) > longestKey || !utf8.ValidString(o.once):
		return fmt.Errorf("--once: the key must be UTF-8 and at most %d bytes long", longestKey)
	}
	return nil
}
