package pkidir

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/fileset"
)

const (
	// rotationDir, in --dir, has the old and the new CAs and the last phase. Each phase derives its files from those, so it can be repeated.
	rotationDir = "rotation"
	// formerCAs, in recordDir, has the certificates of the CAs that rotations have removed.
	formerCAs = "former-cas.pem"
)

// The phases of a rotation. The files of one phase work with those of the next, so hosts and clients can get them in any order.
const (
	PhaseStart  = "start"  // everyone trusts both CAs
	PhaseSwitch = "switch" // the new CAs sign all certificates
	PhaseFinish = "finish" // everyone trusts only the new CAs
)

// Rotation is one run of pki rotate.
type Rotation struct {
	Dir
	Unchecked bool // do not check that the nodes have the previous phase
	LostKeys  bool // start even if a current CA has no key

	phase          string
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
	for _, node := range r.cluster.Nodes {
		if err := r.awaitPreviousPhase(ctx, node); err != nil {
			return fmt.Errorf("nothing was changed, because node %s %w\nrun `leasehold config deliver` to install the files of the previous rotation phase, or add --force to skip this check", node.ID, err)
		}
		if err := r.rotateNode(node); err != nil {
			return err
		}
	}
	if err := errors.Join(r.checkOldUsers(ctx), r.placeCA(r.clients), r.placeCA(r.peers)); err != nil {
		return err
	}
	if err := r.rotateClients(ctx, unknown); err != nil {
		return err
	}
	r.recordPhase()
	if phase == PhaseStart && !r.clients.old.CanSign() {
		return r.deliverWithoutOldKey()
	}
	return r.plan.deliver(updateBundle)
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
	last := strings.TrimSpace(string(data))
	next := map[string]string{"": PhaseStart, PhaseStart: PhaseSwitch, PhaseSwitch: PhaseFinish}[last]
	switch {
	case r.phase != last && r.phase != next:
		return fmt.Errorf("wrong rotation phase, so nothing was changed: the next phase is %q\nto install the files of the current phase again, run `leasehold config deliver`", next)
	case last != "" && r.Place.CA.Cert+r.Place.PeerCA.Cert != "":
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
		return authority, fmt.Errorf("%s does not exist; copy the current CA's key to that path, and its certificate to %s\n"+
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

// signer returns the CA that signs in this phase.
func (r *Rotation) signer(authority rotatedCA) *ca.Authority {
	if r.phase == PhaseStart && authority.old.CanSign() {
		return authority.old
	}
	return authority.next
}

// retrust returns the CAs that a client trusts in this phase, if it has trusted current.
func (r *Rotation) retrust(current []byte, authority rotatedCA) []byte {
	if r.phase == PhaseFinish {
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
			for _, authority := range ca.CertificatesIn(ca.WithoutCAs(current, slices.Concat(ca.Encode(r.clients.old.All), ca.Encode(r.peers.old.All), ca.Encode(next.Trusted)))) {
				r.note("warning: the nodes also stop trusting the CA %q. To keep trusting that CA, add its certificate to %s before you run `leasehold config deliver`", authority.Subject, r.source(name))
			}
			current = nil
		}
		r.Out.Put(r.kept(node, name), ca.WithCAs(current, ca.Encode(next.Trusted)), 0o644)
	}
	if current, err := r.Out.Read(r.kept(node, "server-ca.crt")); err == nil {
		r.Out.Put(r.kept(node, "server-ca.crt"), r.retrust(current, r.clients), 0o644)
	}
	if r.Place.Signed(r.kept(node, "etcd/server"), r.clients.old) {
		r.note("the client CA also signs the etcd port certificates, so kube-apiserver must trust the new CA\n%s contains the old and new CAs: add both to kube-apiserver's --etcd-cafile before you deliver the \"switch\" phase", filepath.Join(r.Place.Dir, "ca.crt"))
	}
	for _, pair := range []struct {
		base     string
		template x509.Certificate
		ca       rotatedCA
	}{{"server", ca.ServerTemplate(node.ID), r.clients}, {"peer", ca.PeerTemplate(node.ID), r.peers}, {"etcd/server", ca.ServerTemplate(node.ID), r.clients}} {
		base := r.kept(node, pair.base)
		lost := pair.base == "server" && !pair.ca.old.CanSign() // its signer may be the other CA of an unfinished rotation
		if r.phase == PhaseSwitch && (pair.base == "peer" || lost || r.Place.Signed(base, pair.ca.old) || r.Place.Signed(base, pair.ca.next)) {
			if err := r.Place.ReplacePair(&r.Out, base, pair.template, pair.ca.next); err != nil {
				return err
			}
		}
	}
	return nil
}

// awaitPreviousPhase gives a node time to reload its files.
func (r *Rotation) awaitPreviousPhase(ctx context.Context, node Node) error {
	for deadline := time.Now().Add(5 * time.Second); r.phase != PhaseStart && !r.Unchecked; time.Sleep(200 * time.Millisecond) {
		if err := r.checkPreviousPhase(ctx, node); err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
	return nil
}

// checkPreviousPhase looks at a TLS handshake with the API port. A bundle is installed as a whole, so this covers the other files too.
func (r *Rotation) checkPreviousPhase(ctx context.Context, node Node) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	trusts := false
	dialer := tls.Dialer{Config: &tls.Config{
		InsecureSkipVerify: true, // nothing is sent, and the old certificate may have expired
		GetClientCertificate: func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			trusts = slices.ContainsFunc(request.AcceptableCAs, func(name []byte) bool { return bytes.Equal(name, r.clients.next.Cert.RawSubject) })
			return &tls.Certificate{}, nil
		},
	}}
	conn, err := dialer.DialContext(ctx, "tcp", node.API.String())
	if err != nil {
		return fmt.Errorf("does not respond: %w", err)
	}
	defer conn.Close()
	served := conn.(*tls.Conn).ConnectionState().PeerCertificates[:1]
	switch {
	case !trusts:
		return errors.New("does not trust the new CA yet")
	case r.phase == PhaseFinish && !bundle.Trusts(r.clients.next.PEM, ca.Encode(served)):
		return errors.New("does not serve a certificate from the new CA yet")
	}
	return nil
}

func (r *Rotation) recordPhase() {
	authority := filepath.Join(r.Place.Dir, "ca.crt")
	switch r.phase {
	case PhaseStart:
		r.note("also copy %s to all other clients and load balancers that verify the nodes\nwhen all clients have their new files, run: leasehold pki rotate switch%s", authority, r.dirFlag())
	case PhaseSwitch:
		r.note("when all clients use their new files, run: leasehold pki rotate finish%s", r.dirFlag())
		r.Out.Put(r.state("phase"), []byte(PhaseSwitch+"\n"), 0o644)
	case PhaseFinish:
		r.note("also copy %s to all other clients and load balancers that verify the nodes, and replace your backup of %s", authority, r.Place.Dir)
		r.Out.Put(filepath.Join(r.Place.Dir, recordDir, formerCAs), ca.WithCAs(r.removedCAs(), ca.Encode([]*x509.Certificate{r.clients.old.Cert, r.peers.old.Cert})), 0o644)
		r.Out.Remove(r.state("phase")) // first, because it says that the others exist
		for _, authority := range []*ca.Authority{r.clients.old, r.clients.next, r.peers.old, r.peers.next} {
			r.Out.Remove(authority.Files.Key)
			r.Out.Remove(authority.Files.Cert)
		}
	}
}
