package certfile

import (
	"crypto/tls"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/cmd/internal/printable"
)

// Overlap is two files of authorities that do not keep their roles apart. The node works with them all the same.
type Overlap struct {
	Flags  [2]string
	Reason string // with the remedy
}

// Overlaps returns the overlaps of the files in use.
func (k *Keeper) Overlaps() []Overlap { return *k.overlaps.Load() }

// inUse is the value of each source, nil where there is none. It is comparable: a reload gives a new pointer.
type inUse struct {
	server, etcd                          *tls.Certificate
	peer                                  *peerTrust
	users, proxies, etcdClients, mainEtcd *Authorities
}

// compareRoles finds the overlaps anew if a file has changed, and logs those that begin and end, and the likely Problems.
func (k *Keeper) compareRoles() {
	now := inUse{k.server.value(), k.etcd.value(), k.peer.value(), k.client.value(), k.frontProxy.value(), k.etcdClient.value(), k.mainCA.value()}
	if now == k.compared {
		return
	}
	k.compared = now
	for _, p := range k.Problems() {
		if p.Likely {
			k.config.Logger.Warn(printable.Line(p.Reason))
		}
	}
	var before []Overlap
	next := k.findOverlaps(now)
	if told := k.overlaps.Swap(&next); told != nil {
		before = *told
	}
	for _, o := range next {
		if !slices.Contains(before, o) {
			k.config.Logger.Warn(printable.Line(o.Reason))
		}
	}
	for _, o := range before {
		if !slices.ContainsFunc(next, func(other Overlap) bool { return other.Flags == o.Flags }) {
			k.config.Logger.Info("resolved: the CA files no longer trust the same certificates", "flags", o.Flags)
		}
	}
}

func (k *Keeper) findOverlaps(now inUse) []Overlap {
	type role struct {
		file        File
		authorities *Authorities
	}
	users, peers := role{k.config.ClientCA, now.users}, role{k.config.PeerCA, now.peer.authorities}
	proxies, etcd := role{k.config.FrontProxyCA, now.proxies}, role{k.config.EtcdClientCA, now.etcdClients}
	// The node's own chains may show an intermediate that links two files and is in neither.
	known := NewHierarchy(now.users.Certificates(), now.peer.authorities.certificates, now.proxies.Certificates(), now.etcdClients.Certificates(),
		certificates(now.server), certificates(now.peer.pair), certificates(now.etcd))

	const (
		ofNodes   = "give the nodes their own root CA"
		ofProxies = "set --requestheader-allowed-names, or give the front proxy its own root CA"
	)
	var all []Overlap
	for _, pair := range []struct {
		a, b         role
		harm, remedy string
		byName       bool // the names of the front proxies keep the two apart
	}{
		{users, peers, "a user can authenticate as a node, or a node as a user", ofNodes, false},
		{proxies, peers, "a front proxy can authenticate as a node, or a node as a front proxy", ofNodes, false},
		{etcd, peers, "an etcd client can authenticate as a node, or a node as an etcd client", ofNodes, false},
		// --etcd-client-names guards the etcd port alone: at the API, every certificate counts with its groups.
		{users, etcd, "an etcd client's certificate also works on the API port, and a user's certificate also works on the etcd port if --etcd-client-names lists that user", "give the etcd clients their own root CA", false},
		{users, proxies, "users and front proxies cannot be distinguished", ofProxies, k.config.FrontProxyNamed},
		{etcd, proxies, "etcd clients and front proxies cannot be distinguished", ofProxies, k.config.FrontProxyNamed},
	} {
		shared := func(r role) bool { return k.config.SharedCA && r != proxies && r.file.Path == peers.file.Path }
		if shared(pair.a) && shared(pair.b) {
			continue
		}
		cause := known.Overlap(pair.a.file.String(), pair.a.authorities.Certificates(), pair.b.file.String(), pair.b.authorities.Certificates())
		if cause != "" && !pair.byName {
			all = append(all, Overlap{[2]string{pair.a.file.Flag, pair.b.file.Flag}, fmt.Sprintf(
				"%s, so %s. If the two kinds of certificate have separate intermediate CAs, keep only the matching intermediate CA in each CA file. Otherwise, %s. Changed files are reloaded without a restart",
				cause, pair.harm, pair.remedy)})
		}
	}
	return all
}
