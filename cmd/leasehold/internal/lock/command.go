// Package lock is the command lock, which runs a program while it holds a Lease.
//
// Package contend holds the Lease, and package guard ends the program. This package turns each acknowledged renewal into deadlines, and
// releases the Lease only when the program and its descendants have ended.
package lock

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/contend"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/guard"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
)

// Name is the command's.
const Name = "lock"

const (
	// shortestDuration leaves room for a request that times out and its retry before the first deadline.
	shortestDuration = 15 * time.Second
	longestDuration  = 24 * time.Hour
	longestKey       = 1024 // bytes
)

type options struct {
	name, namespace, kubeconfig, context, once string
	duration, wait                             time.Duration
	quiet                                      bool
	command                                    []string
}

// Command returns the command lock. Its caller leaves the umask and all signals alone, and passes its error to ExitStatus.
func Command() *cobra.Command {
	var o options
	command := &cobra.Command{
		Use:   Name + " NAME [flags] -- COMMAND [ARGUMENT...]",
		Short: "Run a command while holding a Lease, so that only one host runs it at a time",
		Long: `Run a command while holding a Lease, so that only one host runs it at a time.

It waits for the Lease NAME, starts the command, and releases the Lease when the command and its descendants have ended. If it cannot
renew the Lease, it ends them before another host can start. The command gets a fencing token in LEASE_TOKEN. It works with Leasehold
and with any Kubernetes cluster, and needs the rights to get, watch, create and update the Lease.

The exit status is the command's, or 128 + the signal that ended it. Otherwise it is 0 if --once skipped the command, 75 if --wait gave
up, 124 if the Lease was lost, 125 if lock itself failed, 126 if the command cannot run, and 127 if it was not found.`,
		Example: `  leasehold lock scheduler -- ./scheduler
  leasehold lock backup --once "$(date -u +%F)" -- ./backup`,
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.ArgsLenAtDash() != 1 || len(args) < 2 {
				return errors.New("give the Lease's name, then --, then the command: leasehold lock NAME -- COMMAND")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			o.name, o.command = args[0], args[1:]
			if err := o.validate(cmd.Flags().Changed("once")); err != nil {
				return err
			}
			if !cmd.Flags().Changed("wait") {
				o.wait = contend.Forever
			}
			if _, err := guard.Find(o.command[0]); err != nil { // before it uses up a key or a turn
				return err
			}
			contexts, err := o.contexts()
			if err != nil {
				return err
			}
			o.namespace = cmp.Or(o.namespace, contexts[0].Namespace, "default")
			return o.run(contexts, cmd.ErrOrStderr())
		},
	}
	flags := command.Flags()
	flags.DurationVar(&o.duration, "duration", shortestDuration, "how long others wait for a silent holder: whole seconds, from 15s to 24h")
	flags.DurationVar(&o.wait, "wait", 0, "give up after this time if the holder lives, such as 0 or 5m (default never)")
	flags.StringVar(&o.once, "once", "", "skip the command if it was started with this key, or with one that sorts after it")
	flags.BoolVarP(&o.quiet, "quiet", "q", false, "print only failures")
	flags.StringVarP(&o.namespace, "namespace", "n", "", "namespace of the Lease (default the context's, else default)")
	flags.StringVar(&o.kubeconfig, "kubeconfig", "", "file that names the server and the user "+kubeconfig.DefaultHelp)
	flags.StringVar(&o.context, "context", "", "context of the kubeconfig (default the current one)")
	return command
}

func (o options) validate(hasKey bool) error {
	if problems := validation.IsDNS1123Subdomain(o.name); len(problems) > 0 {
		return fmt.Errorf("the name %q is invalid: %s", o.name, problems[0])
	}
	if problems := validation.IsDNS1123Label(o.namespace); o.namespace != "" && len(problems) > 0 {
		return fmt.Errorf("--namespace: %q is invalid: %s", o.namespace, problems[0])
	}
	switch {
	case o.duration < shortestDuration || o.duration > longestDuration || o.duration%time.Second != 0:
		return fmt.Errorf("--duration: must be whole seconds from 15s to 24h, not %v", o.duration)
	case o.wait < 0:
		return fmt.Errorf("--wait: %v is negative", o.wait)
	case hasKey && o.once == "": // as from a $(...) that failed
		return errors.New("--once: the key is empty")
	case len(o.once) > longestKey || !utf8.ValidString(o.once):
		return fmt.Errorf("--once: the key must be UTF-8 of at most %d bytes", longestKey)
	}
	return nil
}

// contexts falls back on a pod's service account, as kubectl does, but not if the user named a kubeconfig: that is another cluster's lock.
func (o options) contexts() ([]kubeconfig.Context, error) {
	config, err := kubeconfig.Load(o.kubeconfig)
	if errors.Is(err, kubeconfig.ErrNone) && o.context == "" && os.Getenv("KUBECONFIG") == "" && os.Getenv("KUBERNETES_SERVICE_HOST") != "" {
		pod, err := kubeconfig.InCluster()
		if err != nil {
			return nil, fmt.Errorf("no kubeconfig found, and the pod's service account cannot be used: %w", err)
		}
		return []kubeconfig.Context{pod}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("--kubeconfig: %w", err)
	}
	return config.SameCluster(o.context)
}
