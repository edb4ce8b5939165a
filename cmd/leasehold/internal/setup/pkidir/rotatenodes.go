package pkidir

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// checkNodes returns an error unless every member has the files of the previous step, and will get those of this one.
func (r *Rotation) checkNodes(ctx context.Context) error {
	if r.Unchecked {
		return r.checkNoneServesOldCA(ctx)
	}
	if id := r.retiredMember(ctx); id != "" {
		return fmt.Errorf("nothing was changed, because the retired node %q is still a member, and would not get the new CAs\n"+
			"run `%s` to remove it first", id, r.deliverCommand())
	}
	if r.phase == PhaseStart {
		return nil
	}
	for _, node := range r.cluster.Nodes {
		if err := r.awaitPreviousPhase(ctx, node); err != nil {
			return fmt.Errorf("nothing was changed, because node %s %w\n"+
				"if the node is down, start or replace it. Otherwise, run `%s` to install the files of the previous rotation phase. To skip this check, add --force",
				node.ID, err, r.deliverCommand())
		}
	}
	return nil
}

var errServesOldCA = errors.New("does not serve a certificate from the new CA yet")

// checkNoneServesOldCA keeps a repeated finish from removing the old CA from the clients' files too early, even with --force.
func (r *Rotation) checkNoneServesOldCA(ctx context.Context) error {
	if !r.ends || r.last != PhaseFinish {
		return nil
	}
	for _, node := range r.cluster.Nodes {
		if err := r.checkHandshake(ctx, node); errors.Is(err, errServesOldCA) {
			return fmt.Errorf("nothing was changed, because node %s %w; run `%s`", node.ID, err, r.deliverCommand())
		}
	}
	return nil
}

// retiredMember returns the ID of a retired node that a ready node lists as a member, or "". A rotation must be able to
// start while no node responds, as after the CA has expired.
func (r *Rotation) retiredMember(ctx context.Context) string {
	if len(r.cluster.retired) == 0 {
		return ""
	}
	statuses, _ := r.askStatus(ctx, slices.Concat(r.cluster.Nodes, r.cluster.retired))
	for _, status := range statuses {
		for _, member := range status.Members {
			if status.Ready && r.cluster.knows(member.ID) && r.cluster.node(member.ID) == nil {
				return member.ID
			}
		}
	}
	return ""
}

// awaitPreviousPhase gives a node time to reload its files.
func (r *Rotation) awaitPreviousPhase(ctx context.Context, node Node) error {
	return poll(ctx, 5*time.Second, func() (final bool, err error) {
		err = r.checkHandshake(ctx, node)
		if err == nil && r.phase == PhaseFinish && !r.ends {
			err = r.checkPeerCertificate(ctx, node)
		}
		return false, err
	})
}

// checkHandshake looks at a TLS handshake with the API port. A bundle is installed as a whole, so this covers the other files too.
func (r *Rotation) checkHandshake(ctx context.Context, node Node) error {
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
	case r.ends && !bundle.Trusts(r.clients.next.PEM, ca.Encode(served)):
		return errServesOldCA
	}
	return nil
}

// checkPeerCertificate returns an error unless a node uses the peer certificate in --dir. The peer port may be closed to
// this machine, so it compares the expiry in the node's status, which differs for certificates issued a second apart.
func (r *Rotation) checkPeerCertificate(ctx context.Context, node Node) error {
	statuses, err := r.askStatus(ctx, []Node{node})
	if err != nil {
		return fmt.Errorf("cannot be asked for its status: %w", err)
	}
	if statuses[0].Error != "" {
		return fmt.Errorf("does not report its status: %s", statuses[0].Error)
	}
	data, _ := r.Out.Read(r.kept(node, "peer.crt")) // a missing one matches nothing
	kept := ca.CertificatesIn(data)
	isKept := func(c admin.Certificate) bool { return c.Name == "peer" && c.Expires.Equal(kept[0].NotAfter) }
	if len(kept) == 0 || !slices.ContainsFunc(statuses[0].Certificates, isKept) {
		return errors.New("does not use its new peer certificate yet")
	}
	return nil
}
