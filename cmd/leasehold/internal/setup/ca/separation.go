package ca

import (
	"crypto/x509"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
)

// Separation is what a node trusts for users and for peers.
type Separation struct {
	Users, Peers Role
	known        certfile.Hierarchy
}

type Role struct {
	By      *Authority
	Trusted []*x509.Certificate
	former  *x509.Certificate // the one of trusted that KeepFormer added, or nil
}

// Separate trusts the authorities that sign, and others in their files, as during a change. It leaves out those above them: a root
// also vouches for its other intermediates, which may be those of front proxies or etcd clients.
func Separate(clients, peers *Authority) *Separation {
	known := certfile.NewHierarchy(clients.All, peers.All)
	return &Separation{Role{By: clients, Trusted: known.Lowest(clients.All)}, Role{By: peers, Trusted: known.Lowest(peers.All)}, known}
}

// Check returns an error if users and peers overlap all the same.
func (s *Separation) Check() error {
	if cause := s.known.Overlap(s.Users.By.Files.Cert, s.Users.Trusted, s.Peers.By.Files.Cert, s.Peers.Trusted); cause != "" {
		return fmt.Errorf("%s, so users and nodes could impersonate each other\n"+
			"use a separate CA for peers. It must not be a parent or child of the client CA, and no CA file may contain both CAs", cause)
	}
	return nil
}

// KeepFormer also trusts the signer of each certificate in dir that is being replaced, if the authority's file vouches for it and
// the roles stay apart. Without it, a move to another intermediate of the same root would lock out who has not moved yet.
func (s *Separation) KeepFormer(dir string) {
	for _, one := range []struct {
		own, other *Role
		file       string
	}{{&s.Peers, &s.Users, "peer.crt"}, {&s.Users, &s.Peers, "server.crt"}} {
		data, _ := smallfile.Read(filepath.Join(dir, one.file)) // without a former certificate there is nothing to keep
		chain := CertificatesIn(data)
		if len(chain) == 0 {
			continue
		}
		signed := func(by *x509.Certificate) bool { return chain[0].CheckSignatureFrom(by) == nil }
		candidates := slices.Concat(one.own.By.All, chain[1:])
		i := slices.IndexFunc(candidates, signed)
		known := certfile.NewHierarchy(chain, one.own.By.All, one.other.By.All, one.other.Trusted)
		if i < 0 || known.Covers(one.own.Trusted, chain[0]) || !known.Covers(one.own.By.All, chain[0]) ||
			known.Overlap("", candidates[i:i+1], "", one.other.Trusted) != "" {
			continue
		}
		one.own.former, one.own.Trusted = candidates[i], append(one.own.Trusted, candidates[i])
	}
}

// LeftOut returns the authorities of the file that are not trusted.
func (r Role) LeftOut() []*x509.Certificate {
	return slices.DeleteFunc(slices.Clone(r.By.All), func(c *x509.Certificate) bool { return slices.Contains(r.Trusted, c) })
}

// Tell prints how the trusted authorities, which are written to path, differ from the authority's file.
func (r Role) Tell(out io.Writer, path string) {
	for _, c := range r.LeftOut() {
		fmt.Fprintf(out, "%s omits the parent CA %q, because including it would make the nodes trust every CA that it signed. To trust another intermediate CA, add its certificate to %s\n", path, c.Subject, r.By.Files.Cert)
	}
	if r.former != nil {
		fmt.Fprintf(out, "%s keeps the previous CA %q until the next renewal. Copy this CA file to all nodes before you install the new certificates\n", path, r.former.Subject)
	}
}

// checkNoPeer returns an error if the peers' authority in --dir would sign a user. If they only overlap, it accepts an
// administrator, who needs a certificate to fix that.
func (p *Place) checkNoPeer(clients *Authority, who Person) error {
	peers := &Authority{Files: KeyPairAt(filepath.Join(p.Dir, "peer-ca"))}
	data, _ := smallfile.Read(peers.Files.Cert) // it may be kept elsewhere
	if peers.All = CertificatesIn(data); len(peers.All) == 0 {
		return nil
	}
	if peers.Cert = peers.All[0]; peers.Same(clients) {
		return fmt.Errorf("%s is also the peer CA (%s), so a user could impersonate a node; use a separate CA for users", clients.Files.Cert, peers.Files.Cert)
	}
	if slices.Contains(who.Groups, "system:masters") {
		return nil
	}
	return Separate(clients, peers).Check()
}
