package move

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

func cutCommand() *cobra.Command {
	var step moveStep
	command := step.command(&cobra.Command{
		Use:   "cut",
		Short: "Cut over: store the Leases in Leasehold instead of etcd",
		Long: `Cut over: store the Leases in Leasehold instead of etcd. All kube-apiservers
must already write through Leasehold: the command waits until no Lease write has
bypassed Leasehold for 30 seconds. Lease requests pause during the cutover,
usually for less than a second.

The command then seals the old Leases in etcd. A kube-apiserver that loses its
--etcd-servers-overrides gets an error for them, instead of electing a second
leader. The exit status is 0 only when they are sealed. If the command fails or
is interrupted, run it again.

To undo the cutover and the seal, use "leasehold move back".`,
		Example: `  # Cut over to Leasehold
  leasehold move cut --kubeconfig admin.kubeconfig

  # Cut over without waiting for the kube-apiserver of retired host4
  leasehold move cut --gone host4 --kubeconfig admin.kubeconfig`,
	}, func(cmd *cobra.Command, status etcd.MoveStatus) error {
		tellStore(cmd.OutOrStdout(), status)
		if !step.request.Seal {
			return sealFromHere(cmd, &step.client)
		}
		if status.Sealed {
			fmt.Fprintln(cmd.OutOrStdout(), "the old Leases in etcd are sealed (made unreadable)")
		}
		return tellNext(cmd.OutOrStdout(), status)
	})
	run := command.RunE
	command.RunE = func(cmd *cobra.Command, args []string) error {
		step.request.Seal = true
		err := run(cmd, args)
		answer, isAnswer := errors.AsType[*admin.AnswerError](err)
		if isAnswer && answer.Code == http.StatusBadRequest { // a node up to v0.7.0 rejects the field, and does nothing
			step.request.Seal = false
			return run(cmd, args)
		}
		return err
	}
	command.Flags().StringSliceVar(&step.request.Gone, "gone", nil, "host name or identity Lease name of a kube-apiserver that was permanently removed; the cutover does not wait for it")
	command.Flags().BoolVar(&step.request.Force, "force", false, "continue even if a Leasehold node does not respond or cannot read the main etcd")
	return command
}

// sealFromHere seals as `move seal` does without flags, and saves no file.
func sealFromHere(cmd *cobra.Command, leasehold *admin.Client) error {
	s := sealing{leasehold: leasehold}
	s.etcd.register(pflag.NewFlagSet("", pflag.ContinueOnError))
	s.etcd.endpoints = nil // only $ETCDCTL_ENDPOINTS or the static Pod may name an etcd
	err := s.run(cmd)
	if err != nil {
		return fmt.Errorf("the old Leases in etcd may not be sealed. The node's version cannot seal them, and neither could this command: %w\n"+
			"Set etcdctl's ETCDCTL_* variables and run the command again, or run `leasehold move seal FILE` with etcd's connection flags", err)
	}
	return nil
}
