package pki

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// person is the user and the groups of a client certificate.
type person struct {
	user   string
	groups []string
	locks  []string // groups of locks, which replace those of a former certificate
}

func (p *person) register(flags *pflag.FlagSet) {
	flags.StringVar(&p.user, "user", "", "name of the user")
	flags.StringArrayVar(&p.groups, "group", nil, "group of the user; system:masters has all permissions (default the previous groups, with --force)")
}

func (p *person) validate() error {
	switch {
	case p.user == "":
		return errors.New("--user is required")
	case slices.Contains(p.groups, ""):
		return errors.New("--group must not be empty")
	}
	return nil
}

func (p *person) template() x509.Certificate {
	return x509.Certificate{
		Subject:     pkix.Name{CommonName: p.user, Organization: slices.Concat(p.groups, p.locks)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
}

// fileName returns the user's name, or an error if it cannot be a file name.
func (p *person) fileName() (string, error) {
	if strings.ContainsAny(p.user, "/\x00") || strings.HasPrefix(p.user, ".") {
		return "", fmt.Errorf("--out is required, because the user name %q cannot be used as a file name", p.user)
	}
	return p.user, nil
}

func pkiUserCommand() *cobra.Command {
	var (
		place = pkiPlace{withoutPeers: true}
		who   person
		base  string
	)
	command := &cobra.Command{
		Use:   "user --user NAME [--group GROUP]...",
		Short: "Create or renew a client certificate as PEM files",
		Long: `Create a client certificate and its key as separate PEM files, for clients such as curl or Prometheus. With --force, the command
renews the certificate and keeps its groups.

For leasehold commands, kubectl and Kubernetes client libraries, use "leasehold kubeconfig" instead.`,
		Example: `  # Create pki/users/alice.crt and pki/users/alice.key
  leasehold pki user --user alice --group sre

  # Renew them
  leasehold pki user --user alice --force`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := who.validate(); err != nil {
				return err
			}
			if base == "" {
				name, err := who.fileName()
				if err != nil {
					return err
				}
				base = filepath.Join(place.dir, "users", name)
			}
			cert, key, _, err := place.issueTo(&who, place.replaced(KeyPairAt(base).Cert, cmd.ErrOrStderr()), cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			out := output{force: place.force}
			out.pair(KeyPairAt(base), cert, key)
			return out.tell(cmd, place.dir)
		},
	}
	who.register(command.Flags())
	command.Flags().StringVar(&base, "out", "", "path of the files to write, without .crt and .key (default users/NAME in --dir)")
	place.register(command.Flags(), certificateDays)
	return command
}

// issueTo makes a user's certificate. former is the one that it replaces, or nil. What it keeps of former is printed to out.
func (p *pkiPlace) issueTo(who *person, former *x509.Certificate, out io.Writer) (cert, key []byte, by *Authority, err error) {
	if err := errors.Join(p.validate(), who.validate()); err != nil {
		return nil, nil, nil, err
	}
	if by, err = p.clients(); err != nil {
		return nil, nil, nil, err
	}
	if err := p.checkNoPeer(by, out); err != nil {
		return nil, nil, nil, err
	}
	who.keepGroups(former, by, out)
	now := time.Now()
	cert, key, err = by.Issue(who.template(), p.lifetime(former, by.cert.NotAfter, now), now)
	return cert, key, by, err
}
