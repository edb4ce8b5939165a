package certfile

import (
	"crypto/sha256"
	"crypto/x509"
	"fmt"

	"github.com/leasehold/leasehold/cmd/internal/reload"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/httpapi/auth"
)

// revocations is the content of Config.Revocations.
type revocations struct {
	list     *revocation.List
	digest   string // of the entries; "" if there are none
	sharedCA bool   // a peer certificate is also a client certificate
}

// Check implements auth.Revocations.
func (r *revocations) Check(chain []*x509.Certificate) error {
	if err := r.list.CheckClient(chain); err != nil || !r.sharedCA {
		return err
	}
	return r.list.CheckPeer(chain)
}

// Entries returns the list.
func (r *revocations) Entries() []revocation.Entry { return r.list.Entries() }

// addRevocations adds the source of the revoked certificates, which is empty if the file has no path.
func (k *Keeper) addRevocations(file File) *source[revocations] {
	s := &source[revocations]{name: "revocation", files: []File{file}}
	if file.Path == "" {
		s.current.Store(&revocations{})
		return s
	}
	part := s.part(func(read []reload.File) (*revocations, error) {
		list, err := revocation.Parse(read[0].Data)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		next := &revocations{list: list, sharedCA: k.config.SharedCA}
		if entries := list.Entries(); len(entries) > 0 {
			next.digest = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, entries)))
		}
		return next, nil
	})
	part.Use = reload.WholeOnly(part.Use)
	k.add(part)
	return s
}

// RevocationFile returns the entries that are in use from Config.Revocations.
func (k *Keeper) RevocationFile() *revocation.List { return k.revoked.value().list }

// RevokedClient returns an error if one of the certificates that a client has sent is revoked.
func (k *Keeper) RevokedClient(chain []*x509.Certificate) error {
	return k.revoked.value().Check(chain)
}

// ClientRevocations returns the list that RevokedClient uses now.
func (k *Keeper) ClientRevocations() auth.Revocations { return k.revoked.value() }

// RevokedPeer returns an error if one of the certificates that a node has sent is revoked.
func (k *Keeper) RevokedPeer(chain []*x509.Certificate) error {
	r := k.revoked.value()
	if r.sharedCA { // a revoked user could otherwise join as a node
		return r.Check(chain)
	}
	return r.list.CheckPeer(chain)
}
