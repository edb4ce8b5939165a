package setup

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/pkidir"
)

func registerPerson(p *ca.Person, flags *pflag.FlagSet) {
	flags.StringVar(&p.User, "user", "", "name of the user")
	flags.StringArrayVar(&p.Groups, "group", nil, "group to put the user in; the group system:masters has all permissions. Renewing with --force keeps the user's permissions unless you specify new ones")
}

func checkClientFlags(who ca.Person, out string) error {
	if out == "-" {
		return errors.New("--out must name a file; the private key is not written to standard output")
	}
	return who.Validate()
}

// writeClient writes the files that prepare adds, and prints the client's paths before the notes about them.
func writeClient(cmd *cobra.Command, c *pkidir.Client, prepare func() error) error {
	var notes bytes.Buffer
	if err := c.Update(cmd.OutOrStdout(), &notes, prepare); err != nil {
		return err
	}
	for _, path := range c.Written {
		fmt.Fprintln(cmd.OutOrStdout(), path)
	}
	fmt.Fprint(cmd.ErrOrStderr(), notes.String())
	return nil
}

func pkiUserCommand() *cobra.Command {
	var c pkidir.Client
	c.Place.WithoutPeers = true
	var base string
	command := &cobra.Command{
		Use:   "user --user NAME [--group GROUP]...",
		Short: "Create or renew a client certificate as PEM files",
		Long: `Create a client certificate and its key as separate PEM files, for clients such
as curl or Prometheus. With --force, the command renews the certificate and
keeps its groups. --group replaces them. If the user loses a group, the file's
earlier certificates are revoked; run "leasehold config deliver" afterwards.

For leasehold commands, kubectl and Kubernetes client libraries, use "leasehold
kubeconfig" instead.`,
		Example: `  # Create pki/users/alice.crt and pki/users/alice.key
  leasehold pki user --user alice --group sre

  # Renew them
  leasehold pki user --user alice --force`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkClientFlags(c.Who, base); err != nil {
				return err
			}
			if base == "" {
				name, err := c.Who.FileName()
				if err != nil {
					return err
				}
				base = filepath.Join(c.Place.Dir, "users", name)
			}
			return writeClient(cmd, &c, func() error { return c.RunPair(cmd.Context(), base) })
		},
	}
	registerPerson(&c.Who, command.Flags())
	command.Flags().StringVar(&base, "out", "", "path of the files to write, without .crt and .key (default users/NAME in --dir)")
	registerPlace(&c.Place, command.Flags(), ca.CertificateDays)
	return command
}
