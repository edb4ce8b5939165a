package certfile

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/reload"
)

// Config names the files. Those of the API and of the peers are required.
type Config struct {
	// ID is the node's ID, which its peer certificate must name.
	ID string

	Cert, Key                 File // the API's serving certificate
	ClientCA                  File // authorities of client certificates; without a path the node requests none
	PeerCert, PeerKey, PeerCA File // for the connections between nodes
	Revocations               File // revoked certificates of clients and peers; optional
	MinVersion                uint16
	PreferHTTP2               bool // on the API port

	EtcdCert, EtcdKey, EtcdClientCA       File // for the etcd port; read only if all have a path
	MainEtcdCert, MainEtcdKey, MainEtcdCA File // for the client of a move; each is optional, but the key belongs to the certificate
	FrontProxyCA                          File // authorities of front proxies
	FrontProxyNamed                       bool // only listed names are front proxies, so users may have the same authority
	SharedCA                              bool // users and etcd clients may name the file of PeerCA

	Logger hclog.Logger
}

// Keeper holds the last valid content of the files.
type Keeper struct {
	config Config
	files  *reload.Reloader // of all sources
	faults []error          // of their first read; only Open uses it

	server *source[tls.Certificate]
	client *source[Authorities] // nil without client certificates
	peer   *source[peerTrust]

	revoked           *source[RevocationFile]
	memberRevocations atomic.Pointer[memberRevocations] // nil until SetMemberRevocations
	lastRevocations   atomic.Pointer[revocations]       // the last result of the method revocations

	etcd       *source[tls.Certificate] // nil without an etcd port
	etcdClient *source[Authorities]     // likewise
	mainClient *source[tls.Certificate] // nil without a certificate for the main etcd
	mainCA     *source[Authorities]     // nil if the system's authorities are used
	frontProxy *source[Authorities]     // nil without a front proxy

	reviewed inUse // only logProblems uses it

	warned map[string]time.Time // by certificate: when warn last logged it; only Run and TellExpiry use it
	now    func() time.Time
}

// peerTrust is read as one value, so that a node whose certificate and authorities are replaced together reloads either all of
// them or none.
type peerTrust struct {
	pair        *tls.Certificate
	authorities *Authorities
}

// Open reads all files, and returns the faults of all of them. An expired certificate is no error, so that a node can start and then
// reload a new one; Run logs it.
func Open(config Config) (*Keeper, error) {
	k := &Keeper{config: config, files: reload.New(config.Logger), warned: map[string]time.Time{}, now: time.Now}
	k.server = k.addPair("server", config.Cert, config.Key, func(files *inUse, next *tls.Certificate) { files.server = next })
	k.peer = &source[peerTrust]{name: "peer", files: []File{config.PeerCert, config.PeerKey, config.PeerCA}}
	k.add(k.peer.part(k.parsePeer))
	k.revoked = k.addRevocations(config.Revocations)
	k.client = k.addAuthorities("client-ca", config.ClientCA, func(files *inUse, next *Authorities) { files.users = next })
	k.frontProxy = k.addAuthorities("requestheader-client-ca", config.FrontProxyCA,
		func(files *inUse, next *Authorities) { files.proxies = next })
	if config.EtcdCert.Path != "" && config.EtcdKey.Path != "" && config.EtcdClientCA.Path != "" {
		k.etcd = k.addPair("etcd", config.EtcdCert, config.EtcdKey, func(files *inUse, next *tls.Certificate) { files.etcd = next })
		k.etcdClient = k.addAuthorities("etcd-client-ca", config.EtcdClientCA,
			func(files *inUse, next *Authorities) { files.etcdClients = next })
	}
	if config.MainEtcdCert.Path != "" && config.MainEtcdKey.Path != "" {
		k.mainClient = k.addPair("move-etcd", config.MainEtcdCert, config.MainEtcdKey, func(*inUse, *tls.Certificate) {})
	}
	k.mainCA = k.addAuthorities("move-etcd-ca", config.MainEtcdCA, func(files *inUse, next *Authorities) { files.mainEtcd = next })
	if err := errors.Join(k.faults...); err != nil {
		return nil, err
	}
	k.logProblems()
	return k, nil
}

// Run reloads changed files, and logs certificates that expire soon, until ctx ends.
func (k *Keeper) Run(ctx context.Context) { k.files.Run(ctx, k.review) }

// Reload makes Run reload changed files at once. It does not wait for that.
func (k *Keeper) Reload() { k.files.Ask() }

// review logs problems and expiries of the files in use.
func (k *Keeper) review() {
	k.logProblems()
	k.warn(k.now())
}

// logProblems logs the likely Problems if a file has changed.
func (k *Keeper) logProblems() {
	current := k.inUse()
	if current == k.reviewed {
		return
	}
	k.reviewed = current
	for _, p := range k.Problems() {
		if p.Likely {
			k.config.Logger.Warn(printable.Line(p.Reason))
		}
	}
}

func (k *Keeper) add(part reload.Part) { k.faults = append(k.faults, k.files.Add(part)) }

// tell logs the warnings about authorities that are in use from now on.
func (k *Keeper) tell(a *Authorities) {
	for _, warning := range a.warnings {
		k.config.Logger.Warn(printable.Line(warning))
	}
}

// addPair adds the source of a serving certificate. See timely about certificates that are not valid now. set gives
// a value its role, for checkApart.
func (k *Keeper) addPair(name string, cert, key File, set func(*inUse, *tls.Certificate)) *source[tls.Certificate] {
	s := &source[tls.Certificate]{name: name, files: []File{cert, key}}
	k.add(s.part(func(read []reload.File) (*tls.Certificate, error) {
		pair, err := parsePair(cert, key, read[0].Data, read[1].Data)
		if err != nil {
			return nil, err
		}
		if err := k.checkApart(func(files *inUse) { set(files, pair) }); err != nil {
			return nil, err
		}
		return pair, k.timely(cert, pair, s.value())
	}))
	return s
}

// addAuthorities adds the source of authorities, with set as in addPair. It returns nil if the file has no path.
func (k *Keeper) addAuthorities(name string, file File, set func(*inUse, *Authorities)) *source[Authorities] {
	if file.Path == "" {
		return nil
	}
	s := &source[Authorities]{name: name, files: []File{file}}
	k.add(s.part(func(read []reload.File) (*Authorities, error) {
		next, err := parseAuthorities(file, read[0].Data)
		if err != nil {
			return nil, err
		}
		if err := k.checkApart(func(files *inUse) { set(files, next) }); err != nil {
			return nil, err
		}
		k.tell(next)
		return next, nil
	}))
	return s
}

// clientSources returns the sources of the authorities of all sorts of clients.
func (k *Keeper) clientSources() []*source[Authorities] {
	return slices.DeleteFunc([]*source[Authorities]{k.client, k.frontProxy, k.etcdClient}, func(s *source[Authorities]) bool { return s == nil })
}

func (k *Keeper) parsePeer(read []reload.File) (*peerTrust, error) {
	at := files{k.config.PeerCert, k.config.PeerKey, k.config.PeerCA}
	pair, pairFault := parsePair(at.cert, at.key, read[0].Data, read[1].Data)
	authorities, err := parseAuthorities(at.authorities, read[2].Data)
	if err := errors.Join(pairFault, err); err != nil {
		return nil, err
	}
	if err := checkPeer(k.config.ID, at, pair, authorities); err != nil {
		return nil, err
	}
	if current := k.peer.current.Load(); current != nil {
		if err := k.timely(at.cert, pair, current.pair); err != nil {
			return nil, err
		}
	}
	next := &peerTrust{pair, authorities}
	if err := k.checkApart(func(files *inUse) { files.peer = next }); err != nil {
		return nil, err
	}
	k.tell(authorities)
	return next, nil
}

// timely returns an error if next is not valid now and current is.
func (k *Keeper) timely(file File, next, current *tls.Certificate) error {
	if current == nil {
		return nil
	}
	now := k.now()
	if checkTime(file, certificates(current)[0], now) != nil {
		return nil
	}
	return checkTime(file, certificates(next)[0], now)
}

// Names reports whether the certificate of the API names a host.
func (k *Keeper) Names(host string) bool {
	return certificates(k.server.current.Load())[0].VerifyHostname(host) == nil
}

// PeerCertificate returns the node's certificate for connections between nodes.
func (k *Keeper) PeerCertificate() *tls.Certificate { return k.peer.current.Load().pair }

// PeerAuthorities returns the authorities of the other nodes' certificates.
func (k *Keeper) PeerAuthorities() *x509.CertPool { return k.peer.current.Load().authorities.pool }

// MinVersion parses a TLS version in the form of kube-apiserver's flag --tls-min-version.
func MinVersion(text string) (uint16, error) {
	switch text {
	case "VersionTLS12":
		return tls.VersionTLS12, nil
	case "VersionTLS13":
		return tls.VersionTLS13, nil
	}
	return 0, fmt.Errorf("must be VersionTLS12 or VersionTLS13, not %q", text)
}
