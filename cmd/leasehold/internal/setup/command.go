package setup

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/chart"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/pkidir"
)

// Command returns the command pki, which makes authorities and the certificates of nodes and users.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:   "pki",
		Short: "Create, renew and revoke certificates",
		Long: `Create and renew the CAs of a cluster and the certificates of its nodes and
users.

For a new cluster, use "leasehold init", which creates all certificates and the
configuration in one step. If you write the configuration yourself, see
"leasehold pki init --help".

Certificates expire after one year by default. To renew them, run these in the
directory where you ran "leasehold init":

  leasehold pki renew                        all nodes
  leasehold pki renew --clients              the clients that are due
  leasehold kubeconfig --user NAME --force   one client`,
		Example: `  # Renew the certificates of all nodes
  leasehold pki renew
  leasehold config deliver`,
		Args: cobra.NoArgs,
	}
	command.AddCommand(pkiInitCommand(), pkiNodeCommand(), pkiRenewCommand(), pkiBundleCommand(), pkiUserCommand(), chart.SecretsCommand(),
		pkiListCommand(), pkiRevokeCommand(), pkiRotateCommand())
	return command
}

func registerPlace(p *ca.Place, flags *pflag.FlagSet, days int) {
	registerAuthorities(p, flags)
	flags.IntVar(&p.Days, "days", days, "lifetime of new certificates, in days; by default, a renewal keeps the old lifetime")
	flags.BoolVar(&p.Force, "force", false, "replace existing files, keeping their owners and modes")
}

func registerAuthorities(p *ca.Place, flags *pflag.FlagSet) {
	flags.StringVar(&p.Dir, "dir", "pki", "directory with the CAs (ca.crt, ca.key, peer-ca.crt, peer-ca.key)")
	flags.StringVar(&p.CA.Cert, "ca-cert", "", "PEM file of your own CA, used instead of the CA in --dir to sign server and client certificates")
	flags.StringVar(&p.CA.Key, "ca-key", "", "PEM file with the private key of --ca-cert")
	if !p.WithoutPeers {
		flags.StringVar(&p.PeerCA.Cert, "peer-ca-cert", "", "PEM file of your own CA for peers, instead of the one in --dir")
		flags.StringVar(&p.PeerCA.Key, "peer-ca-key", "", "PEM file with the private key of --peer-ca-cert")
	}
	p.Given = flags.Changed
}

func pkiInitCommand() *cobra.Command {
	var place ca.Place
	command := &cobra.Command{
		Use:   "init",
		Short: "Create only the two CAs of a cluster",
		Long: `Create the two CAs of a cluster in --dir: "ca" signs server and client
certificates, and "peer-ca" signs the certificates for connections between
nodes. Continue with "leasehold pki node" for each node.

To set up a new cluster, use "leasehold init" instead: it also creates the
certificates and configuration of the nodes.

--force replaces the CAs with new ones, which existing nodes and clients do not
trust. To replace the CAs of a running cluster, use "leasehold pki rotate".`,
		Example: `  # Create the CAs in ./pki
  leasehold pki init`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := place.Validate(); err != nil {
				return err
			}
			out := fileset.Set{Force: place.Force}
			for _, a := range []struct {
				own  ca.KeyPair
				name string
			}{{place.CA, "ca"}, {place.PeerCA, "peer-ca"}} {
				if a.own.Cert != "" {
					if _, err := ca.OpenAuthority(a.own); err != nil {
						return err
					}
					continue
				}
				files, now := ca.KeyPairAt(filepath.Join(place.Dir, a.name)), time.Now()
				cert, key, err := ca.NewAuthority("leasehold-"+a.name, place.Lifetime(place.Replaced(files.Cert, cmd.ErrOrStderr()), now.Add(ca.MaxDays*ca.Day), now), now)
				if err != nil {
					return err
				}
				files.AddTo(&out, cert, key)
			}
			if len(out.Files) == 0 {
				return errors.New("nothing to create: --ca-cert and --peer-ca-cert already provide both CAs")
			}
			return tell(cmd, &out, place.Dir)
		},
	}
	registerPlace(&place, command.Flags(), ca.AuthorityDays)
	return command
}

// tell writes all files, records their certificates in dir, and prints their paths.
func tell(cmd *cobra.Command, o *fileset.Set, dir string) error {
	if err := pkidir.CheckNotRevoked(o, dir); err != nil {
		return err
	}
	named := slices.Clone(o.Files)
	if err := pkidir.IgnoreSecrets(o, dir, false); err != nil {
		return err
	}
	if err := pkidir.WriteAndRecord(o, dir); err != nil {
		return err
	}
	for _, file := range named {
		fmt.Fprintln(cmd.OutOrStdout(), file.Path)
	}
	return nil
}

// runE returns the function of a command that works in the directory of init.
func runE(dir *pkidir.Dir, prepare func(cmd *cobra.Command, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return dir.Update(cmd.OutOrStdout(), cmd.ErrOrStderr(), func() error { return prepare(cmd, args) })
	}
}
