package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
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

const backWarning = `warning: the Leases' resourceVersions will go down, so fencing tokens that are made from them stop rising.
warning: every informer lists the Leases anew, and kube-controller-manager sees no heartbeats meanwhile. With many thousands of nodes,
         raise its --node-monitor-grace-period first.
warning: with Kubernetes 1.37 or later, restart kube-controller-manager afterwards, or a node that has just failed stays Ready.
`

// MoveCommand groups the steps of a live move.
func MoveCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "move",
		Short: "Move a Kubernetes cluster's Leases from its etcd to Leasehold, or back, while the cluster serves",
		Long: `Move a Kubernetes cluster's Leases from its etcd to Leasehold, or back, while the cluster serves.

There: start, restart the kube-apiservers one at a time with the override, cut, seal.
Back:  restart them without their watch cache for Leases, back, restart them without both flags, finish.

move status names the next step. Each command can be interrupted and repeated.`,
		Args: cobra.NoArgs,
	}
	command.AddCommand(moveStartCommand(), moveStatusCommand(), moveCutCommand(), moveSealCommand(), moveUnsealCommand(), moveBackCommand(), moveFinishCommand())
	return command
}

// moveStep is a command that the cluster carries out in rounds.
type moveStep struct {
	client  admin.Client
	request etcd.MoveRequest
}

// command returns a command that runs the step, and then done.
func (s *moveStep) command(use, short string, done func(*cobra.Command, etcd.MoveStatus) error) *cobra.Command {
	command := &cobra.Command{Use: use, Short: short, Args: cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error {
		s.request.Command = cmd.Name()
		status, err := s.run(cmd.Context(), &progress{to: cmd.ErrOrStderr()})
		if err == nil {
			err = done(cmd, status)
		}
		if cmd.Context().Err() != nil {
			return errors.New("interrupted: run the command again, or `leasehold move status`")
		}
		return err
	}}
	addMoveKubeconfig(command, &s.client.Kubeconfig)
	return command
}

func addMoveKubeconfig(command *cobra.Command, file *string) {
	command.Flags().StringVar(file, "kubeconfig", "", "how to reach Leasehold "+kubeconfig.DefaultHelp)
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
			return status, errors.New("refused: " + refused.Message)
		case ctx.Err() != nil, time.Now().After(giveUp), isAnswer && refused.Code < http.StatusServiceUnavailable, !isAnswer && began.IsZero():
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
		return fmt.Errorf("%w: the kubeconfig must be Leasehold's, and all nodes need a version that has `leasehold move`", err)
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
		fmt.Fprintf(out, "; the pause was %s", seconds(status.PauseSeconds))
	}
	fmt.Fprintln(out)
}

func moveStartCommand() *cobra.Command {
	var step moveStep
	command := step.command("start", "Relay the etcd port to the main etcd, and copy the Leases", func(cmd *cobra.Command, status etcd.MoveStatus) error {
		if status.Copied {
			fmt.Fprintf(cmd.OutOrStdout(), "copied %d Leases\n", status.Leases)
		}
		return tellDone(cmd, status)
	})
	command.Flags().BoolVar(&step.request.Force, "force", false, "start although no Lease is renewed in that etcd, as when no kube-apiserver is running")
	command.Flags().BoolVar(&step.request.Candidates, "lease-candidates", false, "move LeaseCandidates too, for the override coordination.k8s.io/*")
	return command
}

func moveCutCommand() *cobra.Command {
	var step moveStep
	command := step.command("cut", "Make Leasehold the store of the Leases, once all kube-apiservers write through it", tellDone)
	command.Flags().StringSliceVar(&step.request.Gone, "gone", nil, "host or identity Lease of a kube-apiserver that is retired for good")
	command.Flags().BoolVar(&step.request.Force, "force", false, "go on although a node of Leasehold does not answer, or cannot read the main etcd")
	return command
}

func moveBackCommand() *cobra.Command {
	var step moveStep
	var settle time.Duration
	command := step.command("back", "Make the main etcd the store of the Leases again, behind the relay", func(cmd *cobra.Command, status etcd.MoveStatus) error {
		tellStore(cmd.OutOrStdout(), status)
		// The node's clock says when the Leases returned, and this machine's may differ.
		left := settle - time.Duration(status.ReturnedSeconds*float64(time.Second))
		if status.ReturnedSeconds > 0 && left > 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "waiting %s, until all informers have listed anew\n", left.Round(time.Second))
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
	command.Long = command.Short + ".\n\n" + backWarning
	command.Flags().BoolVar(&step.request.Force, "force", false, "go on although a node of Leasehold does not answer, or cannot read the main etcd")
	command.Flags().BoolVar(&step.request.Candidates, "lease-candidates", false, "move LeaseCandidates back too, even if none was written to Leasehold")
	command.Flags().DurationVar(&settle, "settle", etcd.MoveSettle, "time to wait afterwards, in which informers list anew")
	return command
}

func moveFinishCommand() *cobra.Command {
	var step moveStep
	return step.command("finish", "End the relay after the way back, or abandon a move before its cut", tellDone)
}
