package pkidir

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

const (
	// rotationDir, in --dir, has the old and the new CAs and the last phase. Each phase derives its files from those, so it can be repeated.
	rotationDir = "rotation"
	// formerCAs, in recordDir, has the certificates of the CAs that rotations have removed.
	formerCAs = "former-cas.pem"
)

// The phases of a rotation. The files of one step work with those of the next, so hosts and clients can get them in any
// order. That takes four steps, each of which needs the previous one everywhere, so PhaseFinish has two:
//
//	step        nodes accept  clients and peers present  nodes serve  clients and proxies trust
//	start       both          old                        old          both
//	switch      both          new                        old          both
//	finish      new           new                        new          both
//	finish, end new           new                        new          new
//
// A client that presents a new certificate has a file that trusts the new CA, so the nodes can tell when it is safe to
// serve new certificates. They already do after a switch without the old key, or by v0.7.0. Then only the end is left.
const (
	PhaseStart  = "start"
	PhaseSwitch = "switch"
	PhaseFinish = "finish"
)

// Rotation is one run of pki rotate.
type Rotation struct {
	Dir
	Unchecked bool // do not check that the nodes have the previous phase
	LostKeys  bool // start even if a current CA has no key

	phase, last    string // of this run and of the previous one
	ends           bool   // the nodes serve new certificates, so this run of PhaseFinish removes the old CAs everywhere
	inDelivery     bool   // the caller delivers the result
	trusted        *ca.Separation
	clients, peers rotatedCA
}

type rotatedCA struct {
	name      string // base name of its files
	old, next *ca.Authority
}

func (r *Rotation) state(names ...string) string {
	return filepath.Join(r.Place.Dir, rotationDir, filepath.Join(names...))
}

// Run adds the files and the steps of one phase.
func (r *Rotation) Run(ctx context.Context, phase string) (err error) {
	r.phase = phase
	if err := errors.Join(r.Place.Validate(), r.requireSource(), r.checkOrder()); err != nil {
		return err
	}
	r.ends = phase == PhaseFinish && !fileset.Exists(r.Place.ServerCA().Cert)
	unknown, err := checkNotOutdated(ctx, &r.Dir, r.cluster.Nodes) // it would replace a revoked certificate by a valid one
	if err != nil {
		return err
	}
	if r.clients, err = r.open("ca", r.Place.CA); err != nil {
		return err
	}
	if r.peers, err = r.open("peer-ca", r.Place.PeerCA); err != nil {
		return err
	}
	r.trusted = ca.Separate(r.clients.next, r.peers.next)
	if err := errors.Join(r.trusted.Check(), ca.Separate(r.clients.next, r.peers.old).Check(), ca.Separate(r.clients.old, r.peers.next).Check()); err != nil {
		return err
	}
	if err := errors.Join(r.checkSettingsLackOldCAs(), r.checkNodes(ctx)); err != nil {
		return err
	}
	for _, node := range r.cluster.Nodes {
		if err := r.rotateNode(node); err != nil {
			return err
		}
	}
	if err := errors.Join(r.checkOldUsers(ctx), r.placeServerCA(), r.placeCA(r.clients), r.placeCA(r.peers)); err != nil {
		return err
	}
	if phase != PhaseFinish || r.ends {
		if err := r.rotateClients(ctx, unknown); err != nil {
			return err
		}
	}
	r.recordPhase()
	if r.inDelivery {
		return nil
	}
	if phase == PhaseStart && !r.clients.old.CanSign() {
		return r.deliverWithoutOldKey()
	}
	return r.plan.deliver(updateBundle)
}

// checkSettingsLackOldCAs returns an error if the nodes would keep trusting an old CA after the finish, through a file of the settings.
func (r *Rotation) checkSettingsLackOldCAs() error {
	if r.phase != PhaseFinish || r.last == PhaseFinish || r.Unchecked {
		return nil
	}
	names, err := r.Out.List(r.source())
	for _, name := range names {
		data, _ := r.Out.Read(r.source(name)) // building the bundles reports an error
		if all := ca.CertificatesIn(data); slices.ContainsFunc(all, r.clients.old.Cert.Equal) || slices.ContainsFunc(all, r.peers.old.Cert.Equal) {
			return fmt.Errorf("nothing was changed, because %s contains an old CA, which the nodes would keep trusting; remove it from that file", r.source(name))
		}
	}
	return err
}

// rotateClients rewrites the clients' files for this phase. unknown, unless it is nil, says why the directory may lack a revocation.
func (r *Rotation) rotateClients(ctx context.Context, unknown error) error {
	c, err := r.clientUpdate(ctx, r.signer(r.clients), ca.Encode([]*x509.Certificate{r.clients.old.Cert, r.clients.next.Cert}))
	if err != nil {
		return err
	}
	issues := false
	c.onNodes = func() *revocation.List { issues = true; return nil } // checkNotOutdated has asked them
	c.recreates, c.retrust = isUnexpired, func(cas []byte) []byte { return r.retrust(cas, r.clients) }
	c.replaces = func(record ca.Record) bool { // until the start is delivered, the nodes do not trust the new CA
		return isUnexpired(record) && (r.phase != PhaseStart || r.clients.old.CanSign()) && record.Chain[0].CheckSignatureFrom(c.by.Cert) != nil
	}
	if err := c.run(); err != nil || unknown == nil || !issues || r.Unchecked {
		return err
	}
	return fmt.Errorf("nothing was changed, because %w\nto issue the clients' certificates anyway, add --force", unknown)
}

// deliverWithoutOldKey gives the administrator a certificate of the new CA. It replaces one that is in use only once the nodes trust that CA.
func (r *Rotation) deliverWithoutOldKey() error {
	r.note("the clients do not trust the new CA. Run `leasehold config deliver`, and then give each client a new kubeconfig: leasehold kubeconfig%s --user NAME --lock LEASE -n NAMESPACE --force", r.dirFlag())
	if !r.Out.Has(adminFile) {
		r.note("wrote %s, which has all permissions", adminFile)
		if err := r.addAdmin(r.clients.next, r.retrust(nil, r.clients)); err != nil {
			return err
		}
	}
	err := r.plan.deliver(updateBundle)
	if fileset.Exists(adminFile) {
		renew := "leasehold kubeconfig" + r.dirFlag() + " --user admin --group system:masters --force"
		r.note("then renew your own kubeconfig: %s", renew)
		r.plan.run("%s", renew)
	}
	return err
}

func (r *Rotation) checkOrder() error {
	data, err := r.Out.Read(r.state("phase"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	r.last = strings.TrimSpace(string(data))
	next := map[string]string{"": PhaseStart, PhaseStart: PhaseSwitch, PhaseSwitch: PhaseFinish, PhaseFinish: PhaseFinish}[r.last]
	switch {
	case r.phase != r.last && r.phase != next:
		return fmt.Errorf("wrong rotation phase, so nothing was changed: the next phase is %q\nto install the files of the current phase again, run `leasehold config deliver`", next)
	case r.last != "" && r.Place.CA.Cert+r.Place.PeerCA.Cert != "":
		return errors.New("a CA rotation is in progress, and its new CAs cannot be changed; omit --ca-cert and --peer-ca-cert")
	}
	return nil
}

// open returns the old and the new CA of a role. At the start, it saves the current one, and own or else a new one.
func (r *Rotation) open(name string, own ca.KeyPair) (authority rotatedCA, err error) {
	authority.name = name
	old, next := ca.KeyPairAt(r.state("old-"+name)), ca.KeyPairAt(r.state("new-"+name))
	if fileset.Exists(r.state("phase")) {
		if authority.old, err = ca.OpenWithoutKey(old); err == nil {
			authority.next, err = ca.OpenAuthority(next)
		}
		return authority, err
	}
	current := ca.KeyPairAt(filepath.Join(r.Place.Dir, name))
	if !fileset.Exists(current.Key) && !r.LostKeys {
		return authority, fmt.Errorf("%s does not exist; run this command in the directory that has the keys, or copy the current CA's key to that path, and its certificate to %s\n"+
			"if the key is permanently lost, add --lost-keys; every client then needs a new kubeconfig", current.Key, current.Cert)
	}
	if authority.old, err = r.copyCA(current, old, ca.OpenWithoutKey); err != nil {
		return authority, err
	}
	if own.Cert != "" {
		authority.next, err = r.copyCA(own, next, ca.OpenAuthority)
	} else { // a name of its own tells it from the old one in a TLS handshake
		authority.next, err = r.newAuthority(next, "leasehold-"+name+"-"+strings.ToLower(rand.Text()[:8]))
	}
	if err == nil && (authority.next.Same(authority.old) || bytes.Equal(authority.next.Cert.RawSubject, authority.old.Cert.RawSubject)) {
		err = fmt.Errorf("%s must differ from the current CA in both key and subject", own.Cert)
	}
	if name == "peer-ca" { // the last of the saved files, before any other changes
		r.Out.Put(r.state("phase"), []byte(PhaseStart+"\n"), 0o644)
	}
	return authority, err
}

func (r *Rotation) copyCA(from, to ca.KeyPair, open func(ca.KeyPair) (*ca.Authority, error)) (*ca.Authority, error) {
	authority, err := open(from)
	if err != nil {
		return nil, err
	}
	if !authority.CanSign() {
		r.Out.Public(to.Cert, authority.PEM)
		return authority, nil
	}
	key, err := r.Out.Read(from.Key)
	to.AddTo(&r.Out, ca.Encode(authority.All), key)
	return authority, err
}

// signer returns the CA that signs the certificates of clients or peers in this phase.
func (r *Rotation) signer(authority rotatedCA) *ca.Authority {
	if r.phase == PhaseStart && authority.old.CanSign() {
		return authority.old
	}
	return authority.next
}

// retrust returns the CAs that a client trusts in this phase, if it has trusted current.
func (r *Rotation) retrust(current []byte, authority rotatedCA) []byte {
	if r.ends || r.phase == PhaseFinish && authority == r.peers {
		return ca.WithCAs(authority.next.PEM, ca.WithoutCAs(current, authority.old.PEM))
	}
	return ca.WithCAs(ca.WithCAs(current, authority.old.PEM), authority.next.PEM)
}

// placeCA makes the other commands sign and trust as this phase does.
func (r *Rotation) placeCA(authority rotatedCA) error {
	key, err := r.Out.Read(r.signer(authority).Files.Key)
	ca.KeyPairAt(filepath.Join(r.Place.Dir, authority.name)).AddTo(&r.Out, r.retrust(r.signer(authority).PEM, authority), key)
	return err
}

// placeServerCA makes renewals and new nodes get serving certificates from the old CA, from the switch until the finish.
func (r *Rotation) placeServerCA() error {
	files := r.Place.ServerCA()
	switch {
	case r.phase == PhaseSwitch && r.last == PhaseStart && r.clients.old.CanSign():
		_, err := r.copyCA(r.clients.old.Files, files, ca.OpenAuthority)
		return err
	case r.phase == PhaseFinish:
		r.Out.Remove(files.Cert)
		r.Out.Remove(files.Key)
	}
	return nil
}

// changesServers reports whether this run gives the nodes serving certificates from the new CA. Without the old key,
// the old ones cannot be renewed, so that does not wait for the finish.
func (r *Rotation) changesServers() bool {
	return r.phase == PhaseFinish && !r.ends || r.phase == PhaseSwitch && !r.clients.old.CanSign()
}

// addMissingPairs is for a node that was down when the directory was rebuilt.
func (r *Rotation) addMissingPairs(node Node) error {
	names := r.cluster.names(node)
	server, peer, err := ca.NodeTemplates(node.ID, names, nil)
	if err != nil {
		return err
	}
	r.clients.next.LeaveOutLoopback(&server, names, time.Now())
	return errors.Join(r.Place.AddPair(&r.Out, r.kept(node, "server"), server, r.clients.next), r.Place.AddPair(&r.Out, r.kept(node, "peer"), peer, r.peers.next))
}

func (r *Rotation) rotateNode(node Node) error {
	if r.phase == PhaseStart && !r.peers.old.CanSign() && !r.Out.Has(r.kept(node, "peer.crt")) {
		if err := r.addMissingPairs(node); err != nil {
			return err
		}
	}
	for name, next := range map[string]ca.Role{"ca.crt": r.trusted.Users, "peer-ca.crt": r.trusted.Peers} {
		current, err := r.Out.Read(r.kept(node, name))
		if err != nil {
			return err
		}
		if r.phase == PhaseFinish {
			if err := r.checkOtherCAs(node, name, ca.WithoutCAs(current, ca.Encode(next.Trusted))); err != nil {
				return err
			}
			current = nil
		}
		r.Out.Put(r.kept(node, name), ca.WithCAs(current, ca.Encode(next.Trusted)), 0o644)
	}
	r.retrustProxies(node)
	if r.phase == PhaseSwitch {
		if err := r.Place.ReplacePair(&r.Out, r.kept(node, "peer"), ca.PeerTemplate(node.ID), r.peers.next); err != nil {
			return err
		}
	}
	return r.rotateServer(node)
}

// checkOtherCAs returns an error if the finish would drop a CA from a node's file that is not part of the rotation.
func (r *Rotation) checkOtherCAs(node Node, name string, dropped []byte) error {
	wanted, _ := r.Out.Read(r.source(name)) // it is usually missing
	expected := slices.Concat(ca.Encode(r.clients.old.All), ca.Encode(r.peers.old.All), ca.Encode(ca.CertificatesIn(wanted)))
	others := ca.CertificatesIn(ca.WithoutCAs(dropped, expected))
	if len(others) == 0 || r.Unchecked {
		return nil
	}
	return fmt.Errorf("nothing was changed, because the nodes would also stop trusting the CA %q\n"+
		"to keep that CA, add its certificate to %s; to drop it, delete it from %s", others[0].Subject, r.source(name), r.kept(node, name))
}

// retrustProxies sets the CAs by which a host's proxies verify the nodes. Without server-ca.crt, they use ca.crt, which
// loses the old CA while other nodes may still serve its certificates.
func (r *Rotation) retrustProxies(node Node) {
	path := r.kept(node, "server-ca.crt")
	current, err := r.Out.Read(path)
	if err != nil && (r.phase != PhaseFinish || r.ends) {
		return
	}
	next := r.retrust(current, r.clients)
	if r.ends && ca.WithoutCAs(next, ca.Encode(r.trusted.Users.Trusted)) == nil {
		r.Out.Remove(path)
		return
	}
	r.Out.Put(path, next, 0o644)
}

// rotateServer replaces the certificates of a node's API port and etcd port, unless another CA has signed them.
func (r *Rotation) rotateServer(node Node) error {
	server, etcd := r.kept(node, "server"), r.kept(node, "etcd/server")
	if r.Place.Signed(etcd, r.clients.old) && !r.changesServers() {
		phase := PhaseFinish
		if !r.clients.old.CanSign() {
			phase = PhaseSwitch
		}
		r.note("the client CA also signs the etcd port certificates, so kube-apiserver must trust the new CA\n"+
			"%s contains the old and new CAs: add both to kube-apiserver's --etcd-cafile before the %q phase",
			filepath.Join(r.Place.Dir, "ca.crt"), phase)
	}
	for _, base := range []string{server, etcd} {
		lost := base == server && !r.clients.old.CanSign() // its signer may be the other CA of an unfinished rotation
		if r.changesServers() && (lost || r.Place.Signed(base, r.clients.old)) {
			if err := r.Place.ReplacePair(&r.Out, base, ca.ServerTemplate(node.ID), r.clients.next); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *Rotation) recordPhase() {
	authority := filepath.Join(r.Place.Dir, "ca.crt")
	if r.phase == PhaseFinish {
		removed := ca.WithCAs(r.removedCAs(), ca.Encode([]*x509.Certificate{r.clients.old.Cert, r.peers.old.Cert}))
		r.Out.Put(filepath.Join(r.Place.Dir, recordDir, formerCAs), removed, 0o644)
	}
	switch {
	case r.phase == PhaseStart:
		r.note("also copy %s to all other clients and load balancers that verify the nodes\nwhen all clients have their new files, run: leasehold pki rotate switch%s", authority, r.dirFlag())
	case r.phase == PhaseSwitch:
		r.note("when all clients use their new files, run: leasehold pki rotate finish%s", r.dirFlag())
		r.Out.Put(r.state("phase"), []byte(PhaseSwitch+"\n"), 0o644)
	case !r.ends:
		r.note("clients and proxies must trust the old CA until all nodes have their new certificates\n"+
			"the delivery then removes it; if you install the bundles yourself, afterwards run this again: leasehold pki rotate finish%s", r.dirFlag())
		r.Out.Put(r.state("phase"), []byte(PhaseFinish+"\n"), 0o644)
	default:
		r.note("also copy %s to all other clients and load balancers that verify the nodes, and replace your backup of %s", authority, r.Place.Dir)
		r.Out.Remove(r.state("phase")) // first, because it says that the others exist
		for _, authority := range []*ca.Authority{r.clients.old, r.clients.next, r.peers.old, r.peers.next} {
			r.Out.Remove(authority.Files.Key)
			r.Out.Remove(authority.Files.Cert)
		}
	}
}
