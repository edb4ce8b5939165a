package setup

import (
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/pkidir"
)

func registerPerson(p *ca.Person, flags *pflag.FlagSet) {
	flags.StringVar(&p.User, "user", "", "name of the user")
	flags.StringArrayVar(&p.Groups, "group", nil, "group to put the user in; the group system:masters has all permissions. If you renew with --force and omit this flag, the user keeps the previous groups")
}

func pkiUserCommand() *cobra.Command {
	var (
		place = ca.Place{WithoutPeers: true}
		who   ca.Person
		base  string
	)
	command := &cobra.Command{
		Use:   "user --user NAME [--group GROUP]...",
		Short: "Create or renew a client certificate as PEM files",
		Long: `Create a client certificate and its key as separate PEM files, for clients such
as curl or Prometheus. With --force, the command renews the certificate and
keeps its groups.

For leasehold commands, kubectl and Kubernetes client libraries, use "leasehold
kubeconfig" instead.`,
		Example: `  # Create pki/users/alice.crt and pki/users/alice.key
  leasehold pki user --user alice --group sre

  # Renew them
  leasehold pki user --user alice --force`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := who.Validate(); err != nil {
				return err
			}
			if base == "" {
				name, err := who.FileName()
				if err != nil {
					return err
				}
				base = filepath.Join(place.Dir, "users", name)
			}
			former, err := pkidir.FormerClient(cmd.Context(), place, ca.KeyPairAt(base).Cert, who, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			cert, key, _, err := place.IssueTo(&who, former.Cert, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			out := fileset.Set{Force: place.Force}
			ca.KeyPairAt(base).AddTo(&out, cert, key)
			return tell(cmd, &out, place.Dir)
		},
	}
	registerPerson(&who, command.Flags())
	command.Flags().StringVar(&base, "out", "", "path of the files to write, without .crt and .key (default users/NAME in --dir)")
	registerPlace(&place, command.Flags(), ca.CertificateDays)
	return command
}
