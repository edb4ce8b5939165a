package pki

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Default lifetimes, in days.
const (
	authorityDays   = 3650
	certificateDays = 365
	maxDays         = 36500
)

// Command returns the command pki, which makes authorities and the certificates of nodes and users.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:   "pki",
		Short: "Create, renew and revoke certificates",
		Long: `Create and renew the CAs of a cluster and the certificates of its nodes and users.

For a new cluster, use "leasehold init", which creates all certificates and the configuration in one step. Use "pki init", "pki node"
and "pki user" only if you write the configuration yourself.

Certificates expire after one year by default. To renew them, run these in the directory where you ran "leasehold init":

  leasehold pki renew                        all nodes
  leasehold pki node --id ID --force         one node
  leasehold kubeconfig --user NAME --force   one client`,
		Example: `  # Renew the certificates of all nodes
  leasehold pki renew

  # Create the CAs and the certificates of one node, without leasehold init
  leasehold pki init
  leasehold pki node --id n1 --name host1`,
		Args: cobra.NoArgs,
	}
	command.AddCommand(pkiInitCommand(), pkiNodeCommand(), pkiRenewCommand(), pkiBundleCommand(), pkiUserCommand(), pkiSecretsCommand(),
		pkiListCommand(), pkiRevokeCommand(), pkiRotateCommand())
	return command
}

// pkiPlace holds the flags that all commands of pki have: where the authorities are, and how to write files.
type pkiPlace struct {
	dir          string
	ca, peerCA   KeyPair
	days         int
	force        bool
	withoutPeers bool // the command needs no peers' authority
	flags        *pflag.FlagSet
}

func (p *pkiPlace) register(flags *pflag.FlagSet, days int) {
	p.registerAuthorities(flags)
	flags.IntVar(&p.days, "days", days, "validity of new certificates, in days; if not set, --force keeps the previous validity")
	flags.BoolVar(&p.force, "force", false, "replace existing files, keeping their owners and modes")
}

func (p *pkiPlace) registerAuthorities(flags *pflag.FlagSet) {
	flags.StringVar(&p.dir, "dir", "pki", "directory with the CAs (ca.crt, ca.key, peer-ca.crt, peer-ca.key)")
	flags.StringVar(&p.ca.Cert, "ca-cert", "", "PEM file of your own CA for servers and clients, instead of the one in --dir")
	flags.StringVar(&p.ca.Key, "ca-key", "", "PEM file with the private key of --ca-cert")
	if !p.withoutPeers {
		flags.StringVar(&p.peerCA.Cert, "peer-ca-cert", "", "PEM file of your own CA for peers, instead of the one in --dir")
		flags.StringVar(&p.peerCA.Key, "peer-ca-key", "", "PEM file with the private key of --peer-ca-cert")
	}
	p.flags = flags
}

// validate checks these flags.
func (p *pkiPlace) validate() error {
	switch {
	case p.days < 1 || p.days > maxDays:
		return fmt.Errorf("--days: %d is out of range: must be between 1 and %d", p.days, maxDays)
	case (p.ca.Cert == "") != (p.ca.Key == ""):
		return errors.New("--ca-cert and --ca-key must be specified together")
	case (p.peerCA.Cert == "") != (p.peerCA.Key == ""):
		return errors.New("--peer-ca-cert and --peer-ca-key must be specified together")
	}
	return nil
}

// clients opens the authority of servers and clients.
func (p *pkiPlace) clients() (*Authority, error) {
	if p.ca.Cert != "" {
		return OpenAuthority(p.ca)
	}
	return OpenAuthority(KeyPairAt(filepath.Join(p.dir, "ca")))
}

// peers opens the authority of the peer certificates. It must not be that of the clients, or any client could pose as a node.
func (p *pkiPlace) peers(clients *Authority) (*Authority, error) {
	at := p.peerCA
	if at.Cert == "" {
		at = KeyPairAt(filepath.Join(p.dir, "peer-ca"))
	}
	peers, err := OpenAuthority(at)
	if err == nil && peers.same(clients) {
		err = fmt.Errorf("%s is also the client CA, so any client could impersonate a node; use a separate CA for peers", at.Cert)
	}
	return peers, err
}

func pkiInitCommand() *cobra.Command {
	var place pkiPlace
	command := &cobra.Command{
		Use:   "init",
		Short: "Create only the two CAs of a cluster",
		Long: `Create the two CAs of a cluster in --dir: ca signs server and client certificates, and peer-ca signs those that the nodes use
with each other. Continue with "leasehold pki node" for each node.

To set up a new cluster, use "leasehold init" instead: it also creates the certificates and configuration of the nodes.

--force replaces the CAs with new ones, which existing nodes and clients do not trust. To replace the CAs of a running cluster, use
"leasehold pki rotate".`,
		Example: `  # Create the CAs in ./pki
  leasehold pki init`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := place.validate(); err != nil {
				return err
			}
			out := output{force: place.force}
			for _, a := range []struct {
				own  KeyPair
				name string
			}{{place.ca, "ca"}, {place.peerCA, "peer-ca"}} {
				if a.own.Cert != "" {
					if _, err := OpenAuthority(a.own); err != nil {
						return err
					}
					continue
				}
				files, now := KeyPairAt(filepath.Join(place.dir, a.name)), time.Now()
				cert, key, err := NewAuthority("leasehold-"+a.name, place.lifetime(place.replaced(files.Cert, cmd.ErrOrStderr()), now.Add(maxDays*day), now), now)
				if err != nil {
					return err
				}
				out.pair(files, cert, key)
			}
			if len(out.files) == 0 {
				return errors.New("nothing to create: --ca-cert and --peer-ca-cert already provide both CAs")
			}
			return out.tell(cmd, place.dir)
		},
	}
	place.register(command.Flags(), authorityDays)
	return command
}
