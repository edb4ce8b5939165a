package ca

import (
	"path/filepath"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

// ServerCA returns the files of the old CA while it still signs the serving certificates, but no longer those of the
// clients. They exist only between the phases "switch" and "finish" of a rotation.
func (p *Place) ServerCA() KeyPair { return KeyPairAt(filepath.Join(p.Dir, "rotation", "server-ca")) }

// Servers returns the CA that signs serving certificates, given the one that signs those of the clients.
func (p *Place) Servers(clients *Authority) (*Authority, error) {
	if !fileset.Exists(p.ServerCA().Cert) {
		return clients, nil
	}
	return OpenAuthority(p.ServerCA())
}
