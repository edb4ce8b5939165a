package certfile

import (
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// inUse is the value of each source, nil where there is none. It is comparable: a reload gives a new pointer.
type inUse struct {
	server, etcd                          *tls.Certificate
	peer                                  *peerTrust
	users, proxies, etcdClients, mainEtcd *Authorities
}

func (k *Keeper) inUse() inUse {
	return inUse{
		server: k.server.value(), etcd: k.etcd.value(), peer: k.peer.value(),
		users: k.client.value(), proxies: k.frontProxy.value(), etcdClients: k.etcdClient.value(), mainEtcd: k.mainCA.value(),
	}
}

// checkApart returns an error if, after change, a certificate for one role would also be valid for another. Each source calls it
// before it takes a new value, so the files in use never overlap.
func (k *Keeper) checkApart(change func(*inUse)) error {
	next := k.inUse()
	change(&next)
	var peer peerTrust
	if next.peer != nil {
		peer = *next.peer
	}
	type role struct {
		file        File
		authorities *Authorities
	}
	users, peers := role{k.config.ClientCA, next.users}, role{k.config.PeerCA, peer.authorities}
	proxies, etcd := role{k.config.FrontProxyCA, next.proxies}, role{k.config.EtcdClientCA, next.etcdClients}
	// The node's own chains may show an intermediate that links two files and is in neither.
	known := NewHierarchy(next.users.Certificates(), peer.authorities.Certificates(), next.proxies.Certificates(),
		next.etcdClients.Certificates(), certificates(next.server), certificates(peer.pair), certificates(next.etcd))

	const (
		ofNodes   = "give the nodes their own root CA"
		ofProxies = "set --requestheader-allowed-names, or give the front proxy its own root CA"
	)
	shared := func(r role) bool { return k.config.SharedCA && r != proxies && r.file.Path == peers.file.Path }
	var all []error
	for _, pair := range []struct {
		a, b         role
		harm, remedy string
		byName       bool // the names of the front proxies keep the two apart
	}{
		{users, peers, "a user could authenticate as a node, or a node as a user", ofNodes, false},
		{proxies, peers, "a front proxy could authenticate as a node, or a node as a front proxy", ofNodes, false},
		{etcd, peers, "an etcd client could authenticate as a node, or a node as an etcd client", ofNodes, false},
		// --etcd-client-names guards the etcd port alone: at the API, every certificate counts with its groups.
		{users, etcd, "an etcd client could authenticate as a user, with the groups in its certificate",
			"give the etcd clients their own root CA", false},
		{users, proxies, "users and front proxies could impersonate each other", ofProxies, k.config.FrontProxyNamed},
		{etcd, proxies, "an etcd client could impersonate any user", ofProxies, k.config.FrontProxyNamed},
	} {
		if pair.byName || shared(pair.a) && shared(pair.b) {
			continue
		}
		a, b := pair.a, pair.b
		if cause := known.Overlap(a.file.String(), a.authorities.Certificates(), b.file.String(), b.authorities.Certificates()); cause != "" {
			all = append(all, fmt.Errorf("the CA files overlap: %s, so %s. If the two kinds of certificate have separate intermediate CAs, "+
				"keep only the matching intermediate CA in each CA file. Otherwise, %s", printable.Line(cause), pair.harm, pair.remedy))
		}
	}
	return errors.Join(all...)
}
