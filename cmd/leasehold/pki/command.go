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
		Short: "Make the authorities of a cluster and the certificates of its nodes and users",
		Args:  cobra.NoArgs,
	}
	command.AddCommand(pkiInitCommand(), pkiNodeCommand(), pkiRenewCommand(), pkiUserCommand(), pkiSecretsCommand())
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
	flags.IntVar(&p.days, "days", days, "validity of new certificates in days; unless given, --force keeps the former validity")
	flags.BoolVar(&p.force, "force", false, "replace existing files, keeping their owners and modes")
}

func (p *pkiPlace) registerAuthorities(flags *pflag.FlagSet) {
	flags.StringVar(&p.dir, "dir", "pki", "directory of the authorities ca and peer-ca, each .crt and .key")
	flags.StringVar(&p.ca.Cert, "ca-cert", "", "existing CA certificate for servers and clients, instead of the one in --dir, PEM")
	flags.StringVar(&p.ca.Key, "ca-key", "", "key of --ca-cert, PEM")
	if !p.withoutPeers {
		flags.StringVar(&p.peerCA.Cert, "peer-ca-cert", "", "existing CA certificate for peers, instead of the one in --dir, PEM")
		flags.StringVar(&p.peerCA.Key, "peer-ca-key", "", "key of --peer-ca-cert, PEM")
	}
	p.flags = flags
}

// validate checks these flags.
func (p *pkiPlace) validate() error {
	switch {
	case p.days < 1 || p.days > maxDays:
		return fmt.Errorf("--days: %d is not between 1 and %d", p.days, maxDays)
	case (p.ca.Cert == "") != (p.ca.Key == ""):
		return errors.New("--ca-cert and --ca-key belong together: give both or none")
	case (p.peerCA.Cert == "") != (p.peerCA.Key == ""):
		return errors.New("--peer-ca-cert and --peer-ca-key belong together: give both or none")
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
		err = fmt.Errorf("%s: the nodes need an authority of their own, not that of the clients: any client could pose as a node", at.Cert)
	}
	return peers, err
}

func pkiInitCommand() *cobra.Command {
	var place pkiPlace
	command := &cobra.Command{
		Use:   "init",
		Short: "Make two certificate authorities: one for servers and clients, one for peers",
		Args:  cobra.NoArgs,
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
				return errors.New("both authorities are your own: there is nothing to make")
			}
			return out.tell(cmd)
		},
	}
	place.register(command.Flags(), authorityDays)
	return command
}
