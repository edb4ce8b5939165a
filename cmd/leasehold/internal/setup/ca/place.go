package ca

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// Default lifetimes, in days.
const (
	AuthorityDays   = 3650
	CertificateDays = 365
	MaxDays         = 36500
)

// Place holds the flags that all commands of pki have: where the authorities are, and how to write files.
type Place struct {
	Dir          string
	CA, PeerCA   KeyPair
	Days         int
	Force        bool
	WithoutPeers bool                   // the command needs no peers' authority
	Given        func(flag string) bool // reports whether the user has set a flag
}

// Validate checks these flags.
func (p *Place) Validate() error {
	switch {
	case p.Days < 1 || p.Days > MaxDays:
		return fmt.Errorf("--days: %d is out of range: must be between 1 and %d", p.Days, MaxDays)
	case (p.CA.Cert == "") != (p.CA.Key == ""):
		return errors.New("--ca-cert and --ca-key must be specified together")
	case (p.PeerCA.Cert == "") != (p.PeerCA.Key == ""):
		return errors.New("--peer-ca-cert and --peer-ca-key must be specified together")
	}
	return nil
}

// Clients opens the authority of servers and clients.
func (p *Place) Clients() (*Authority, error) {
	if p.CA.Cert != "" {
		return OpenAuthority(p.CA)
	}
	return OpenAuthority(KeyPairAt(filepath.Join(p.Dir, "ca")))
}

// Peers opens the authority of the peer certificates. It must not be that of the clients, or any client could pose as a node.
func (p *Place) Peers(clients *Authority) (*Authority, error) {
	at := p.PeerCA
	if at.Cert == "" {
		at = KeyPairAt(filepath.Join(p.Dir, "peer-ca"))
	}
	peers, err := OpenAuthority(at)
	if err == nil && peers.Same(clients) {
		err = fmt.Errorf("%s is also the client CA, so any client could impersonate a node; use a separate CA for peers", at.Cert)
	}
	return peers, err
}

// AddNode adds the files of a node in dir to out.
func (p *Place) AddNode(out *fileset.Set, dir string, server, peer x509.Certificate, trusted *Separation) error {
	servers, err := p.Servers(trusted.Users.By)
	if err != nil {
		return err
	}
	if err := p.AddPair(out, filepath.Join(dir, "server"), server, servers); err != nil {
		return err
	}
	if err := p.AddPair(out, filepath.Join(dir, "peer"), peer, trusted.Peers.By); err != nil {
		return fmt.Errorf("failed to issue the peer certificate (its DNS name is the node ID): %w", err)
	}
	out.Public(filepath.Join(dir, "ca.crt"), Encode(trusted.Users.Trusted))
	out.Public(filepath.Join(dir, "peer-ca.crt"), Encode(trusted.Peers.Trusted))
	if len(trusted.Users.LeftOut()) > 0 {
		out.Public(filepath.Join(dir, "server-ca.crt"), trusted.Users.By.PEM)
	}
	return nil
}

// AddPair issues a certificate, and adds it to out as base.crt and base.key.
func (p *Place) AddPair(out *fileset.Set, base string, template x509.Certificate, by *Authority) error {
	files, now := KeyPairAt(base), time.Now()
	cert, key, err := by.Issue(template, p.Lifetime(p.Replaced(files.Cert, io.Discard), by.Cert.NotAfter, now), now)
	if err == nil {
		files.AddTo(out, cert, key)
	}
	return err
}

// IssueTo makes a user's certificate. It keeps the number of days of former, which may be nil.
func (p *Place) IssueTo(who Person, by *Authority, former *x509.Certificate) (cert, key []byte, err error) {
	if err := p.checkNoPeer(by, who); err != nil {
		return nil, nil, err
	}
	now := time.Now()
	return by.Issue(who.Template(), p.Lifetime(former, by.Cert.NotAfter, now), now)
}

// ReplacePair keeps the names of base.crt.
func (p *Place) ReplacePair(out *fileset.Set, base string, template x509.Certificate, by *Authority) error {
	if former := p.Replaced(KeyPairAt(base).Cert, io.Discard); former != nil {
		template.DNSNames, template.IPAddresses = former.DNSNames, former.IPAddresses
	}
	return p.AddPair(out, base, template, by)
}

// Signed reports whether by has signed base.crt. It needs Force.
func (p *Place) Signed(base string, by *Authority) bool {
	former := p.Replaced(KeyPairAt(base).Cert, io.Discard)
	return former != nil && former.CheckSignatureFrom(by.Cert) == nil
}
