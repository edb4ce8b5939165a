package setup

import (
	"crypto/x509"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// Files names the PEM files of a development cluster. There are two authorities, so that no client certificate is accepted as a
// node's.
type Files struct {
	CA     ca.KeyPair // signs the servers' and the clients' certificates
	PeerCA ca.KeyPair // signs the nodes' certificates for each other
	Admin  ca.KeyPair // a client certificate of user admin in group system:masters
	Nodes  map[string]NodeFiles
}

// NodeFiles names the PEM files of one node.
type NodeFiles struct {
	Server ca.KeyPair // for the API port: localhost, 127.0.0.1 and ::1
	Peer   ca.KeyPair // for the peer port, as server and as client: its DNS name is the node's ID
}

// Make makes or renews certificates for the administrator and for the nodes of these IDs: ca.crt, peer-ca.crt and admin.crt in
// dir, server.crt and peer.crt in dir/ID, each with its .key beside it. It keeps certificates that are valid at the time now, and
// further names of a server. It always keeps keys, so certificates that an authority signed stay valid after its renewal.
// Files appear whole or not at all and are readable by their owner alone. Each server also gets the DNS names in serverNames.
func Make(dir string, ids []string, now time.Time, serverNames ...string) (Files, error) {
	at := func(parts ...string) ca.KeyPair { return ca.KeyPairAt(filepath.Join(dir, filepath.Join(parts...))) }
	pki := Files{Nodes: map[string]NodeFiles{}}
	authority, err := ca.MakeAuthority(at("ca"), "leasehold-ca", now)
	if err != nil {
		return Files{}, err
	}
	pki.CA = authority.Files
	peerCA, err := ca.MakeAuthority(at("peer-ca"), "leasehold-peer-ca", now)
	if err != nil {
		return Files{}, err
	}
	pki.PeerCA = peerCA.Files
	if pki.Admin, err = authority.KeepOrIssue(at("admin"), ca.AdminTemplate(), now); err != nil {
		return Files{}, err
	}
	for _, id := range ids {
		var node NodeFiles
		former, err := ca.ReadCertificate(at(id, "server").Cert)
		if err != nil {
			return Files{}, err
		}
		server := ca.ServerTemplate(id)
		ca.KeepNames(&server, former)
		ca.KeepNames(&server, &x509.Certificate{DNSNames: serverNames})
		if node.Server, err = authority.KeepOrIssue(at(id, "server"), server, now); err != nil {
			return Files{}, err
		}
		if node.Peer, err = peerCA.KeepOrIssue(at(id, "peer"), ca.PeerTemplate(id), now); err != nil {
			return Files{}, err
		}
		pki.Nodes[id] = node
	}
	return pki, nil
}
