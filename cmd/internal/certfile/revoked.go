package certfile

import (
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/cmd/internal/reload"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/httpapi/auth"
)

// RevocationFile is the content of Config.Revocations. It must not be changed.
type RevocationFile struct {
	List   *revocation.List
	Text   []byte
	Digest string // of the entries; "" if there are none
}

// memberRevocations are the lists of the other members.
type memberRevocations struct {
	lists   []*revocation.List
	members []string // IDs
}

// revocations is everything that is revoked at one time.
type revocations struct {
	file     *RevocationFile
	others   *memberRevocations // may be nil
	sharedCA bool               // a peer certificate is also a client certificate
}

// Check implements auth.Revocations.
func (r *revocations) Check(chain []*x509.Certificate) error {
	for _, list := range r.lists() {
		if err := r.checkClient(list, chain); err != nil {
			return err
		}
	}
	return nil
}

// lists returns the node's own list first.
func (r *revocations) lists() []*revocation.List {
	all := []*revocation.List{r.file.List}
	if r.others != nil {
		all = append(all, r.others.lists...)
	}
	return all
}

func (r *revocations) checkClient(list *revocation.List, chain []*x509.Certificate) error {
	if err := list.CheckClient(chain); err != nil || !r.sharedCA {
		return err
	}
	return list.CheckPeer(chain)
}

func (r *revocations) checkPeer(list *revocation.List, chain []*x509.Certificate) error {
	if r.sharedCA { // a revoked user could otherwise join as a node
		return r.checkClient(list, chain)
	}
	return list.CheckPeer(chain)
}

// namesMember reports whether a peer's certificate names one of the other members.
func (r *revocations) namesMember(chain []*x509.Certificate) bool {
	return r.others != nil && len(chain) > 0 && slices.ContainsFunc(r.others.members, func(id string) bool {
		return chain[0].Subject.CommonName == id || slices.Contains(chain[0].DNSNames, id)
	})
}

// addRevocations adds the source of the revoked certificates, which is empty if the file has no path.
func (k *Keeper) addRevocations(file File) *source[RevocationFile] {
	s := &source[RevocationFile]{name: "revocation", files: []File{file}}
	if file.Path == "" {
		s.current.Store(&RevocationFile{})
		return s
	}
	part := s.part(func(read []reload.File) (*RevocationFile, error) {
		list, err := revocation.Parse(read[0].Data)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		next := &RevocationFile{List: list, Text: read[0].Data}
		if entries := list.Entries(); len(entries) > 0 {
			next.Digest = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, entries)))
		}
		return next, nil
	})
	part.Use = reload.WholeOnly(part.Use)
	k.add(part)
	return s
}

// RevocationFile returns the content that is in use.
func (k *Keeper) RevocationFile() RevocationFile { return *k.revoked.value() }

// SetMemberRevocations replaces the lists that apply in addition to the file. members are the IDs of the other members.
func (k *Keeper) SetMemberRevocations(lists []*revocation.List, members []string) {
	k.memberRevocations.Store(&memberRevocations{lists, members})
}

// revocations returns the same pointer until a list changes, because callers cache their results by it.
func (k *Keeper) revocations() *revocations {
	file, others := k.revoked.value(), k.memberRevocations.Load()
	if last := k.lastRevocations.Load(); last != nil && last.file == file && last.others == others {
		return last
	}
	next := &revocations{file, others, k.config.SharedCA}
	k.lastRevocations.Store(next)
	return next
}

// RevokedClient returns an error if one of the certificates that a client has sent is revoked.
func (k *Keeper) RevokedClient(chain []*x509.Certificate) error { return k.revocations().Check(chain) }

// ClientRevocations returns the lists that RevokedClient uses now.
func (k *Keeper) ClientRevocations() auth.Revocations { return k.revocations() }

// RevokedPeer returns an error if one of the certificates that a node has sent is revoked.
//
// Only the node's own file can revoke a current member. Otherwise one wrong file could break the quorum, and with it the
// connections over which the nodes would learn of the correction.
func (k *Keeper) RevokedPeer(chain []*x509.Certificate) error {
	r := k.revocations()
	if r.namesMember(chain) {
		return r.checkPeer(r.file.List, chain)
	}
	for _, list := range r.lists() {
		if err := r.checkPeer(list, chain); err != nil {
			return err
		}
	}
	return nil
}
