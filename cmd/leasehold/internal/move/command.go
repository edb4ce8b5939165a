package move

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/staticpod"
	"github.com/leasehold/leasehold/httpapi/controllers"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

const (
	// moveRound is the pause between two rounds of a command.
	moveRound = 250 * time.Millisecond
	// A command goes on for firstPatience while Leasehold or etcd is unavailable, and once it has begun for movePatience.
	firstPatience, movePatience = 10 * time.Second, time.Minute
	// progressEvery is the least time between two lines of progress.
	progressEvery = 3 * time.Second
)

const backWarning = `warning: the Leases' resourceVersions will decrease, and so will fencing tokens that are based on them.
warning: every informer will relist the Leases, and kube-controller-manager sees no node heartbeats during its relist. With many thousands of
         Kubernetes nodes, raise kube-controller-manager's --node-monitor-grace-period first.
warning: with Kubernetes 1.37 or later, restart kube-controller-manager afterwards. Otherwise it may treat the lower resourceVersions as stale, and a failed Kubernetes node may stay Ready.
`

// Command groups the steps of a live move.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:   "move",
		Short: "Migrate Kubernetes Leases from etcd to Leasehold, or roll back",
		Long: `Migrate the Leases of a Kubernetes cluster from its etcd to Leasehold, or roll
back, while the API stays available.

First install Leasehold on the control plane hosts: as static Pods with
"leasehold kubernetes manifest", or as a package with "leasehold init
--kubeadm". To migrate:

  1. leasehold move start       (copy the Leases, and proxy to etcd)
  2. Add --etcd-servers-overrides to kube-apiserver, as printed by
     "leasehold kubernetes patch". Restart one kube-apiserver at a time.
  3. leasehold move cut         (store the Leases in Leasehold, and make
     etcd's old Leases unreadable)

To roll back:

  1. Disable the watch cache for Leases, with "leasehold kubernetes patch
     config --watch-cache=false". Restart one kube-apiserver at a time.
  2. leasehold move back        (store the Leases in etcd again)
  3. Remove the override and the watch cache setting, with "leasehold
     kubernetes patch config --undo". Restart one kube-apiserver at a time.
  4. leasehold move finish      (stop proxying to etcd)

"leasehold move status" prints the next step. Each command can be interrupted
and run again.

If you can stop all kube-apiservers, you can migrate with a backup instead: see
"leasehold snapshot from-etcd" and "leasehold snapshot to-etcd".` + staticpod.Help,
		Example: `  # Start a migration, and add the override to kubeadm's configuration
  leasehold move start &&
    kubectl -n kube-system get configmap kubeadm-config -o yaml |
    leasehold kubernetes patch config | kubectl replace -f -

  # Complete it, after all kube-apiservers have restarted with the override
  leasehold move cut`,
		Args: cobra.NoArgs,
	}
	command.AddCommand(startCommand(), statusCommand(), cutCommand(), sealCommand(), unsealCommand(), backCommand(), finishCommand())
	return command
}

// moveStep is a command that the cluster carries out in rounds.
type moveStep struct {
	client  admin.Client
	request etcd.MoveRequest
}

// command completes a command so that it runs the step, and then done.
func (s *moveStep) command(command *cobra.Command, done func(*cobra.Command, etcd.MoveStatus) error) *cobra.Command {
	command.Long += staticpod.Help
	command.Args = cobra.NoArgs
	command.RunE = func(cmd *cobra.Command, _ []string) error {
		s.request.Command = cmd.Name()
		status, err := s.run(cmd.Context(), &progress{to: cmd.ErrOrStderr()})
		if err == nil {
			err = done(cmd, status)
		}
		if cmd.Context().Err() != nil {
			return errors.New("interrupted: run the command again, or check the state with `leasehold move status`")
		}
		return err
	}
	s.client.Kubeconfig.Add(command)
	return command
}

// run repeats the request until nothing is left to wait for. It returns the last status, with the pause of whichever round saw it.
func (s *moveStep) run(ctx context.Context, shown *progress) (etcd.MoveStatus, error) {
	var began time.Time // of the first answer
	giveUp := time.Now().Add(firstPatience)
	for pause := 0.0; ; controllers.Pause(ctx, moveRound) {
		if !began.IsZero() {
			s.request.WaitedSeconds = time.Since(began).Seconds()
		}
		var status etcd.MoveStatus
		err := askMove(ctx, &s.client, http.MethodPost, s.request, &status)
		refused, isAnswer := errors.AsType[*admin.AnswerError](err)
		switch {
		case err == nil:
		case isAnswer && refused.Code == http.StatusConflict:
			return status, errors.New("rejected: " + refused.Message)
		case ctx.Err() != nil, time.Now().After(giveUp), isAnswer && refused.Code < http.StatusServiceUnavailable, !isAnswer && began.IsZero():
			if !began.IsZero() {
				err = fmt.Errorf("%w\n`leasehold move %s` is not complete: run it again", err, s.request.Command)
			}
			return status, err
		default:
			shown.show(err.Error())
			continue
		}
		giveUp, pause = time.Now().Add(movePatience), max(pause, status.PauseSeconds)
		if status.PauseSeconds = pause; status.Waiting == "" {
			return status, nil
		}
		if began.IsZero() {
			began = time.Now()
		}
		shown.show(status.Waiting)
	}
}

func askMove(ctx context.Context, client *admin.Client, method string, body any, into *etcd.MoveStatus) error {
	err := client.Request(ctx, method, admin.MovePath, body, into)
	if answer, ok := errors.AsType[*admin.AnswerError](err); ok && answer.Code == http.StatusNotFound {
		return fmt.Errorf("%w: check that the kubeconfig points to Leasehold, and that all nodes run a version that supports `leasehold move`", err)
	}
	return err
}

// progress prints lines that differ, and not too many.
type progress struct {
	to   io.Writer
	last string
	at   time.Time
}

func (p *progress) show(line string) {
	if line != p.last && time.Since(p.at) >= progressEvery {
		p.last, p.at = line, time.Now()
		fmt.Fprintln(p.to, printable.Lines(line))
	}
}

// count returns a function that shows how many of total objects are done.
func (p *progress) count(total int, what string) func(int) error {
	return func(done int) error {
		if done < total {
			p.show(fmt.Sprintf("%d of %d objects %s", done, total, what))
		}
		return nil
	}
}

// tellDone prints where the Leases are, the pause if it is known, and the next step.
func tellDone(cmd *cobra.Command, status etcd.MoveStatus) error {
	tellStore(cmd.OutOrStdout(), status)
	return tellNext(cmd.OutOrStdout(), status)
}

func tellStore(out io.Writer, status etcd.MoveStatus) {
	fmt.Fprintf(out, "the Leases are in %s", printable.Line(status.Store))
	if status.PauseSeconds > 0 {
		fmt.Fprintf(out, "; Lease requests were paused for %s", seconds(status.PauseSeconds))
	}
	fmt.Fprintln(out)
}

func startCommand() *cobra.Command {
	var step moveStep
	command := step.command(&cobra.Command{
		Use:   "start",
		Short: "Start a migration: proxy requests to etcd and copy the Leases",
		Long: `Start a migration. Leasehold proxies the requests on its etcd port to the
Kubernetes cluster's main etcd, and keeps a copy of the Leases. The Leases are
still stored in etcd. Leasehold must have no Leases of its own, and its nodes
must run with --move-etcd-endpoints.

Next, restart one kube-apiserver at a time with the --etcd-servers-overrides
from "leasehold kubernetes patch". After the last one, run "leasehold move cut".`,
		Example: `  # Start a migration
  leasehold move start --kubeconfig admin.kubeconfig`,
	}, func(cmd *cobra.Command, status etcd.MoveStatus) error {
		if status.Copied {
			fmt.Fprintf(cmd.OutOrStdout(), "copied %d Leases\n", status.Leases)
		}
		return tellDone(cmd, status)
	})
	command.Flags().BoolVar(&step.request.Force, "force", false, "skip the check that Leases are being renewed in etcd; use it, for example, when no kube-apiserver is running")
	command.Flags().BoolVar(&step.request.Candidates, "lease-candidates", false, "also migrate LeaseCandidates; use it if kube-apiserver's --etcd-servers-overrides names coordination.k8s.io/*")
	return command
}

func backCommand() *cobra.Command {
	var step moveStep
	var settle time.Duration
	command := step.command(&cobra.Command{
		Use:   "back",
		Short: "Roll back: store the Leases in etcd again",
		Long: `Copy the Leases back to the main etcd, which stores them from then on. Leasehold
proxies requests to etcd until you run "leasehold move finish".

Before this command, disable the watch cache for Leases with "leasehold
kubernetes patch config --watch-cache=false". Restart one kube-apiserver at a
time.

After this command, use "leasehold kubernetes patch config --undo" to enable the
cache and remove Leasehold from --etcd-servers-overrides. Restart the
kube-apiservers again, then run "leasehold move finish".

The Leases' resourceVersions will decrease, and so will fencing tokens that are
based on them.

Every informer will relist the Leases, and kube-controller-manager sees no node
heartbeats during its relist. With many thousands of Kubernetes nodes, raise
kube-controller-manager's --node-monitor-grace-period first.

With Kubernetes 1.37 or later, restart kube-controller-manager afterwards, or it
may treat the lower resourceVersions as stale and keep a failed Kubernetes node
Ready.`,
		Example: `  # Roll back to etcd
  leasehold move back --kubeconfig admin.kubeconfig`,
	}, func(cmd *cobra.Command, status etcd.MoveStatus) error {
		tellStore(cmd.OutOrStdout(), status)
		// The node's clock says when the Leases returned, and this machine's may differ.
		left := settle - time.Duration(status.ReturnedSeconds*float64(time.Second))
		if status.ReturnedSeconds > 0 && left > 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "waiting %s for all informers to list again\n", left.Round(time.Second))
			controllers.Pause(cmd.Context(), left)
			if err := askMove(cmd.Context(), &step.client, http.MethodGet, nil, &status); err != nil {
				return err
			}
		}
		return tellNext(cmd.OutOrStdout(), status)
	})
	run := command.RunE
	command.RunE = func(cmd *cobra.Command, args []string) error {
		fmt.Fprint(cmd.ErrOrStderr(), backWarning)
		err := run(cmd, args)
		if cmd.Context().Err() != nil { // without this the leader would go on for some seconds
			ctx, cancel := context.WithTimeout(context.Background(), admin.Timeout)
			defer cancel()
			_ = askMove(ctx, &step.client, http.MethodPost, etcd.MoveRequest{Command: "stay"}, new(etcd.MoveStatus))
		}
		return err
	}
	command.Flags().BoolVar(&step.request.Force, "force", false, "continue even if a Leasehold node does not respond or cannot read the main etcd")
	command.Flags().BoolVar(&step.request.Candidates, "lease-candidates", false, "also copy LeaseCandidates back to etcd; usually unnecessary, because Leasehold remembers whether they were migrated")
	command.Flags().DurationVar(&settle, "settle", etcd.MoveSettle, "how long to wait after the rollback, so that clients' informers can relist Leases")
	return command
}

func finishCommand() *cobra.Command {
	var step moveStep
	return step.command(&cobra.Command{
		Use:   "finish",
		Short: "Finish a rollback, or cancel a migration before the cutover",
		Long: `Stop proxying requests to the main etcd, and delete Leasehold's copy of the
Leases. Run it after "leasehold move back", or to cancel a migration before
"leasehold move cut". A completed migration to Leasehold does not need this
command.

First remove Leasehold from --etcd-servers-overrides, and restart all
kube-apiservers. The command waits until no write has gone through Leasehold for
30 seconds.`,
		Example: `  # Finish a rollback
  leasehold move finish --kubeconfig admin.kubeconfig`,
	}, tellDone)
}
