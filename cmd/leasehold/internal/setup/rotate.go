package setup

import (
	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/pkidir"
)

func pkiRotateCommand() *cobra.Command {
	r := pkidir.Rotation{Dir: pkidir.Dir{Place: ca.Place{Force: true, Days: ca.CertificateDays}, Out: fileset.Set{Force: true}}}
	command := &cobra.Command{
		Use:   "rotate start|switch|finish",
		Short: "Replace the CAs and all certificates",
		Long: `Replace the CA, the peer CA and all certificates of a cluster that "leasehold
init" created, without a restart. Run the phases in order:

  start    creates the new CAs; nodes and clients trust the old and the new ones
  switch   clients and peers get certificates from the new CAs
  finish   nodes serve certificates from the new CA, and reject the old CAs

After each phase, copy the files that it lists to the clients, and run
"leasehold config deliver". The next phase checks that the nodes are up to date.
A client that you miss keeps working, and "finish" fails until every user that
the nodes have seen with the old CA has used the new one or is revoked.

Once the nodes have "finish", its delivery removes the old CA from the files of
clients and proxies, and lists the files to copy. If you install the bundles
yourself, run "finish" a second time for that.

A client's new certificate has the same name, groups and expiry date. Revoked
certificates are not replaced.

To rotate to your own CAs, pass --ca-cert and --peer-ca-cert to "start", which
copies the CAs to --dir.

If the keys of the current CAs are lost, add --lost-keys to "start". The new CA
then signs the client certificates from this phase on. Give each client a new
kubeconfig before "switch". If all of --dir is lost, first rebuild it with
"leasehold init --adopt".`,
		Example: `  # Run the first phase
  leasehold pki rotate start
  leasehold config deliver`,
		ValidArgs: []string{pkidir.PhaseStart, pkidir.PhaseSwitch, pkidir.PhaseFinish},
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		RunE:      runE(&r.Dir, func(cmd *cobra.Command, args []string) error { return r.Run(cmd.Context(), args[0]) }),
	}
	registerAuthorities(&r.Place, command.Flags())
	command.Flags().BoolVar(&r.Unchecked, "force", false, "skip safety checks, including these: all nodes are up and have finished the previous phase; removed nodes have left; clients use the new CA")
	command.Flags().BoolVar(&r.LostKeys, "lost-keys", false, "start the rotation although the keys of the current CAs are lost; every client needs a new kubeconfig")
	return command
}
