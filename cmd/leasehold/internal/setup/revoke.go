package setup

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/pkidir"
)

func pkiRevokeCommand() *cobra.Command {
	r := pkidir.Revocation{Dir: pkidir.Dir{Place: ca.Place{WithoutPeers: true, Days: ca.CertificateDays}}}
	command := &cobra.Command{
		Use:   "revoke [--user NAME] [FINGERPRINT | FILE]...",
		Short: "Revoke certificates",
		Long: `Revoke all existing certificates of a user, or individual certificates. Specify
a certificate by its SHA-256 fingerprint, from the audit log or "leasehold pki
list", or by a kubeconfig or PEM file that contains it. Certificates that you
issue afterwards are valid.

A file is rejected if a copy of it may have another valid certificate, such as
the one from before a renewal. Specify --user or the fingerprints instead.

The command updates the revocation list, revoked.txt in --dir. "leasehold config
deliver" installs the list on the nodes, without a restart. To revoke the
certificates of a node, use "leasehold init --remove" or "leasehold init
--replace".`,
		Example: `  # Revoke the certificates of alice
  leasehold pki revoke --user alice
  leasehold config deliver

  # Revoke the older certificates of a user whose clients already have a new one
  leasehold pki revoke --user scheduler --keep-newest`,
		RunE: func(cmd *cobra.Command, args []string) error {
			err := r.Update(cmd.OutOrStdout(), cmd.ErrOrStderr(), func() error { return r.Run(cmd.Context(), args) })
			return cmp.Or(err, r.Incomplete)
		},
	}
	flags := command.Flags()
	flags.StringArrayVar(&r.Users, "user", nil, "name of a user whose certificates to revoke")
	flags.BoolVar(&r.KeepNewest, "keep-newest", false, "keep the newest certificate of each --user valid, and revoke only the older ones")
	flags.BoolVar(&r.Force, "force", false, "skip two checks: that --dir records certificates for the user, and that the user has no static token")
	registerAuthorities(&r.Place, flags)
	return command
}

func pkiListCommand() *cobra.Command {
	var i pkidir.Dir
	command := &cobra.Command{
		Use:   "list",
		Short: "List the issued certificates",
		Long: `List the client and peer certificates that are recorded in --dir, oldest first.
An expired certificate is listed until it is replaced or revoked. A certificate
issued by v0.4.0 or earlier is listed only if it is in --dir, or in a kubeconfig
in the working directory.

STATUS is valid, expired, revoked, or old-ca (signed by a CA that "leasehold pki
rotate" has replaced).`,
		Example: `  # List the certificates
  leasehold pki list`,
		Args: cobra.NoArgs,
		RunE: runE(&i, func(cmd *cobra.Command, _ []string) error { return pkidir.List(&i, cmd.OutOrStdout()) }),
	}
	command.Flags().StringVar(&i.Place.Dir, "dir", "pki", dirUsage)
	return command
}
