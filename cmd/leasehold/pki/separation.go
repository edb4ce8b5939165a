package pki

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/printable"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/smallfile"
	"github.com/leasehold/leasehold/cmd/leasehold/trust"
)

// separation is what a node trusts for users and for peers.
type separation struct {
	users, peers role
	known        trust.Hierarchy
}

type role struct {
	by      *Authority
	trusted []*x509.Certificate
	former  *x509.Certificate // the one of trusted that keepFormer added, or nil
}

// separate trusts the authorities that sign, and others in their files, as during a change. It leaves out those above them: a root
// also vouches for its other intermediates, which may be those of front proxies or etcd clients.
func separate(clients, peers *Authority) *separation {
	known := trust.NewHierarchy(clients.all, peers.all)
	return &separation{role{by: clients, trusted: known.Lowest(clients.all)}, role{by: peers, trusted: known.Lowest(peers.all)}, known}
}

// check returns an error if users and peers overlap all the same.
func (s *separation) check() error {
	if cause := s.known.Overlap(s.users.by.files.Cert, s.users.trusted, s.peers.by.files.Cert, s.peers.trusted); cause != "" {
		return fmt.Errorf("%s, so a user could impersonate a node, or a node a user; use a separate CA for peers "+
			"that is neither a parent nor a child of the client CA, and do not list either CA in the other's file", cause)
	}
	return nil
}

// keepFormer also trusts the signer of each certificate in dir that is being replaced, if the authority's file vouches for it and
// the roles stay apart. Without it, a move to another intermediate of the same root would lock out who has not moved yet.
func (s *separation) keepFormer(dir string) {
	for _, one := range []struct {
		own, other *role
		file       string
	}{{&s.peers, &s.users, "peer.crt"}, {&s.users, &s.peers, "server.crt"}} {
		data, _ := smallfile.Read(filepath.Join(dir, one.file)) // without a former certificate there is nothing to keep
		chain := certificatesIn(data)
		if len(chain) == 0 {
			continue
		}
		signed := func(by *x509.Certificate) bool { return chain[0].CheckSignatureFrom(by) == nil }
		candidates := slices.Concat(one.own.by.all, chain[1:])
		i := slices.IndexFunc(candidates, signed)
		known := trust.NewHierarchy(chain, one.own.by.all, one.other.by.all, one.other.trusted)
		if i < 0 || known.Covers(one.own.trusted, chain[0]) || !known.Covers(one.own.by.all, chain[0]) ||
			known.Overlap("", candidates[i:i+1], "", one.other.trusted) != "" {
			continue
		}
		one.own.former, one.own.trusted = candidates[i], append(one.own.trusted, candidates[i])
	}
}

// leftOut returns the authorities of the file that are not trusted.
func (r role) leftOut() []*x509.Certificate {
	return slices.DeleteFunc(slices.Clone(r.by.all), func(c *x509.Certificate) bool { return slices.Contains(r.trusted, c) })
}

// tell prints how the trusted authorities, which are written to path, differ from the authority's file.
func (r role) tell(out io.Writer, path string) {
	for _, c := range r.leftOut() {
		fmt.Fprintf(out, "%s omits CA %q, which could also sign for other roles; to trust another of its intermediate CAs, add that one to %s\n", path, c.Subject, r.by.files.Cert)
	}
	if r.former != nil {
		fmt.Fprintf(out, "%s keeps the previous CA %q until the next renewal; copy this file to all nodes before the new certificates\n", path, r.former.Subject)
	}
}

// checkNoPeer returns an error if the peers' authority in --dir would sign a user. If they only overlap it prints a warning: the
// administrator needs a certificate to mend that.
func (p *pkiPlace) checkNoPeer(clients *Authority, out io.Writer) error {
	peers := &Authority{files: KeyPairAt(filepath.Join(p.dir, "peer-ca"))}
	data, _ := smallfile.Read(peers.files.Cert) // it may be kept elsewhere
	if peers.all = certificatesIn(data); len(peers.all) == 0 {
		return nil
	}
	if peers.cert = peers.all[0]; peers.same(clients) {
		return fmt.Errorf("%s is also the peer CA (%s), so a user could impersonate a node; use a separate CA for users", clients.files.Cert, peers.files.Cert)
	}
	if err := separate(clients, peers).check(); err != nil {
		fmt.Fprintf(out, "warning: %s\n", printable.Lines(err.Error()))
	}
	return nil
}

// certificatesIn returns the certificates of a PEM file, nil if it is none.
func certificatesIn(data []byte) []*x509.Certificate { return bundle.Certificates(data) }

func encode(all []*x509.Certificate) (text []byte) {
	for _, c := range all {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}
