package pki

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

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/bundle"
)

const (
	// rotationDir, in --dir, has the old and the new CAs and the last phase. Each phase derives its files from those, so it can be repeated.
	rotationDir = "rotation"
	// formerCAs, in recordDir, has the certificates of the CAs that rotations have removed.
	formerCAs = "former-cas.pem"
)

// The phases of a rotation. The files of one phase work with those of the next, so hosts and clients can get them in any order.
const (
	phaseStart  = "start"  // everyone trusts both CAs
	phaseSwitch = "switch" // the new CAs sign all certificates
	phaseFinish = "finish" // everyone trusts only the new CAs
)

// rotation is one run of pki rotate.
type rotation struct {
	installation
	phase          string
	unchecked      bool
	clients, peers rotatedCA
}

type rotatedCA struct {
	name      string // base name of its files
	old, next *Authority
}

func pkiRotateCommand() *cobra.Command {
	r := rotation{installation: installation{place: pkiPlace{force: true, days: certificateDays}, out: output{force: true}}}
	command := &cobra.Command{
		Use:   "rotate start|switch|finish",
		Short: "Replace the CAs and all certificates",
		Long: `Replace both CAs and all certificates of a cluster that "leasehold init" created, without a restart. Run the phases in order:

  start    creates the new CAs; nodes and clients trust the old and the new ones
  switch   nodes and clients get certificates from the new CAs
  finish   nodes and clients stop trusting the old CAs

Each phase prints the steps that update the hosts, and rewrites the clients' files. Deliver all of them before the next phase, which checks
the nodes but cannot check the clients. A client keeps its name, groups and expiry date. Revoked certificates are not replaced.

To move to your own CAs, give start their files with --ca-cert and --peer-ca-cert. It copies them to --dir.`,
		Example: `  # Run the first phase
  leasehold pki rotate start
  sh pki/deliver.sh`,
		ValidArgs: []string{phaseStart, phaseSwitch, phaseFinish},
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		RunE:      r.runE(func(cmd *cobra.Command, args []string) error { return r.run(cmd.Context(), args[0]) }),
	}
	r.place.registerAuthorities(command.Flags())
	command.Flags().BoolVar(&r.unchecked, "force", false, "continue even if a node is down or lacks the previous phase")
	return command
}

func (r *rotation) state(names ...string) string {
	return filepath.Join(r.place.dir, rotationDir, filepath.Join(names...))
}

func (r *rotation) run(ctx context.Context, phase string) (err error) {
	r.phase = phase
	if err := errors.Join(r.place.validate(), r.requireSource(), r.checkOrder()); err != nil {
		return err
	}
	if r.clients, err = r.open("ca", r.place.ca); err != nil {
		return err
	}
	if r.peers, err = r.open("peer-ca", r.place.peerCA); err != nil {
		return err
	}
	r.trusted = separate(r.clients.next, r.peers.next)
	if err := errors.Join(r.trusted.check(), separate(r.clients.next, r.peers.old).check(), separate(r.clients.old, r.peers.next).check()); err != nil {
		return err
	}
	for _, node := range r.site.Nodes {
		if err := r.awaitPreviousPhase(ctx, node); err != nil {
			return fmt.Errorf("nothing was changed, because node %s %w; deliver the previous phase with leasehold config bundle, or add --force", node.ID, err)
		}
		if err := r.rotateNode(node); err != nil {
			return err
		}
	}
	if err := errors.Join(r.placeCA(r.clients), r.placeCA(r.peers)); err != nil {
		return err
	}
	if err := r.rotateClients(); err != nil {
		return err
	}
	r.recordPhase()
	return r.deliver(updateBundle)
}

func (r *rotation) checkOrder() error {
	data, err := r.out.read(r.state("phase"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	last := strings.TrimSpace(string(data))
	next := map[string]string{"": phaseStart, phaseStart: phaseSwitch, phaseSwitch: phaseFinish}[last]
	switch {
	case r.phase != last && r.phase != next:
		return fmt.Errorf("the next phase is %q, so nothing was changed; to deliver the current files again, use leasehold config bundle", next)
	case last != "" && r.place.ca.Cert+r.place.peerCA.Cert != "":
		return errors.New("the rotation has already chosen its CAs; omit --ca-cert and --peer-ca-cert")
	}
	return nil
}

// open returns the old and the new CA of a role. At the start, it saves the current one, and own or else a new one.
func (r *rotation) open(name string, own KeyPair) (ca rotatedCA, err error) {
	ca.name = name
	old, next := KeyPairAt(r.state("old-"+name)), KeyPairAt(r.state("new-"+name))
	if exists(r.state("phase")) {
		if ca.old, err = OpenAuthority(old); err == nil {
			ca.next, err = OpenAuthority(next)
		}
		return ca, err
	}
	current := KeyPairAt(filepath.Join(r.place.dir, name))
	if !exists(current.Key) {
		return ca, fmt.Errorf("%s does not exist; copy the cluster's current CA there and to %s", current.Key, current.Cert)
	}
	if ca.old, err = r.copyCA(current, old); err != nil {
		return ca, err
	}
	if own.Cert != "" {
		ca.next, err = r.copyCA(own, next)
	} else { // a name of its own tells it from the old one in a TLS handshake
		ca.next, err = r.newAuthority(next, "leasehold-"+name+"-"+strings.ToLower(rand.Text()[:8]))
	}
	if err == nil && (ca.next.same(ca.old) || bytes.Equal(ca.next.cert.RawSubject, ca.old.cert.RawSubject)) {
		err = fmt.Errorf("%s must have another key and another subject than the current CA", own.Cert)
	}
	if name == "peer-ca" { // the last of the saved files, before any other changes
		r.out.put(r.state("phase"), []byte(phaseStart+"\n"), 0o644)
	}
	return ca, err
}

func (r *rotation) copyCA(from, to KeyPair) (*Authority, error) {
	ca, err := OpenAuthority(from)
	if err != nil {
		return nil, err
	}
	key, err := r.out.read(from.Key)
	r.out.pair(to, encode(ca.all), key)
	return ca, err
}

// signer returns the CA that signs in this phase.
func (r *rotation) signer(ca rotatedCA) *Authority {
	if r.phase == phaseStart {
		return ca.old
	}
	return ca.next
}

// retrust returns the CAs that a client trusts in this phase, if it has trusted current.
func (r *rotation) retrust(current []byte, ca rotatedCA) []byte {
	if r.phase == phaseFinish {
		return withCAs(ca.next.pem, withoutCAs(current, ca.old.pem))
	}
	return withCAs(withCAs(current, ca.old.pem), ca.next.pem)
}

// placeCA makes the other commands sign and trust as this phase does.
func (r *rotation) placeCA(ca rotatedCA) error {
	key, err := r.out.read(r.signer(ca).files.Key)
	r.out.pair(KeyPairAt(filepath.Join(r.place.dir, ca.name)), r.retrust(r.signer(ca).pem, ca), key)
	return err
}

func (r *rotation) rotateNode(node siteNode) error {
	for name, next := range map[string]role{"ca.crt": r.trusted.users, "peer-ca.crt": r.trusted.peers} {
		current, err := r.out.read(r.kept(node, name))
		if err != nil {
			return err
		}
		if r.phase == phaseFinish {
			for _, ca := range certificatesIn(withoutCAs(current, slices.Concat(encode(r.clients.old.all), encode(r.peers.old.all), encode(next.trusted)))) {
				r.note("warning: the nodes also stop trusting the CA %q; to keep it, add it to %s before you run the steps", ca.Subject, r.source(name))
			}
			current = nil
		}
		r.out.put(r.kept(node, name), withCAs(current, encode(next.trusted)), 0o644)
	}
	if current, err := r.out.read(r.kept(node, "server-ca.crt")); err == nil {
		r.out.put(r.kept(node, "server-ca.crt"), r.retrust(current, r.clients), 0o644)
	}
	if r.signed(r.kept(node, "etcd/server"), r.clients.old) {
		r.note("the client CA signs the etcd ports' certificates, so kube-apiserver's --etcd-cafile needs both CAs of %s before you deliver the switch", filepath.Join(r.place.dir, "ca.crt"))
	}
	for _, pair := range []struct {
		base     string
		template x509.Certificate
		ca       rotatedCA
	}{{"server", serverTemplate(node.ID), r.clients}, {"peer", peerTemplate(node.ID), r.peers}, {"etcd/server", serverTemplate(node.ID), r.clients}} {
		base := r.kept(node, pair.base)
		if r.phase == phaseSwitch && (pair.base == "peer" || r.signed(base, pair.ca.old) || r.signed(base, pair.ca.next)) {
			if err := r.replacePair(base, pair.template, pair.ca.next); err != nil {
				return err
			}
		}
	}
	return nil
}

// awaitPreviousPhase gives a node time to reload its files.
func (r *rotation) awaitPreviousPhase(ctx context.Context, node siteNode) error {
	for deadline := time.Now().Add(5 * time.Second); r.phase != phaseStart && !r.unchecked; time.Sleep(200 * time.Millisecond) {
		if err := r.checkPreviousPhase(ctx, node); err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
	return nil
}

// checkPreviousPhase looks at a TLS handshake with the API port. A bundle is installed as a whole, so this covers the other files too.
func (r *rotation) checkPreviousPhase(ctx context.Context, node siteNode) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	trusts := false
	dialer := tls.Dialer{Config: &tls.Config{
		InsecureSkipVerify: true, // nothing is sent, and the old certificate may have expired
		GetClientCertificate: func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			trusts = slices.ContainsFunc(request.AcceptableCAs, func(name []byte) bool { return bytes.Equal(name, r.clients.next.cert.RawSubject) })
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
	case r.phase == phaseFinish && !bundle.Trusts(r.clients.next.pem, encode(served)):
		return errors.New("does not serve a certificate of the new CA yet")
	}
	return nil
}

func (r *rotation) recordPhase() {
	ca := filepath.Join(r.place.dir, "ca.crt")
	switch r.phase {
	case phaseStart:
		r.note("also copy %s to all other clients and load balancers that verify the nodes\nwhen all have their files, run: leasehold pki rotate switch%s", ca, r.dirFlag())
	case phaseSwitch:
		r.note("when all clients use their new files, run: leasehold pki rotate finish%s", r.dirFlag())
		r.out.put(r.state("phase"), []byte(phaseSwitch+"\n"), 0o644)
	case phaseFinish:
		r.note("also copy %s to all other clients and load balancers that verify the nodes, and replace your backup of %s", ca, r.place.dir)
		r.out.put(filepath.Join(r.place.dir, recordDir, formerCAs), withCAs(r.removedCAs(), encode([]*x509.Certificate{r.clients.old.cert, r.peers.old.cert})), 0o644)
		r.out.remove(r.state("phase")) // first, because it says that the others exist
		for _, ca := range []*Authority{r.clients.old, r.clients.next, r.peers.old, r.peers.next} {
			r.out.remove(ca.files.Key)
			r.out.remove(ca.files.Cert)
		}
	}
}

// removedCAs returns the content of formerCAs.
func (i *installation) removedCAs() []byte {
	data, _ := i.out.read(filepath.Join(i.place.dir, recordDir, formerCAs)) // it exists only after a rotation
	return data
}

// withCAs returns the certificates of two PEM files, each once.
func withCAs(current, added []byte) []byte {
	return append(encode(certificatesIn(current)), withoutCAs(added, current)...)
}

// withoutCAs returns those certificates of a PEM file that another lacks, nil if there are none.
func withoutCAs(current, removed []byte) []byte {
	gone := certificatesIn(removed)
	return encode(slices.DeleteFunc(certificatesIn(current), func(ca *x509.Certificate) bool { return slices.ContainsFunc(gone, ca.Equal) }))
}
