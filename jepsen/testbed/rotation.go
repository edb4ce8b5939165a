package testbed

import (
	"context"
	"crypto/tls"
	"path/filepath"
	"slices"
	"time"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// reloadTime is longer than a node needs to notice and use new certificate files, which must stay the same for a second.
const reloadTime = 4 * time.Second

// Rotate implements nemesis.Operator. Nodes that do not run find the new files when they start.
func (t *Testbed) Rotate(ctx context.Context) (shown []string, err error) {
	t.rotating.Lock()
	defer t.rotating.Unlock()
	next, err := newAuthority("jepsen-peer-ca")
	if err != nil {
		return nil, err
	}
	// After each step, every node can still talk to nodes that have not loaded the new files yet. The second step is taken even if ctx
	// ends, so that the files are in a state from which the next rotation can start.
	if err := t.trustPeers(slices.Concat(t.peerCA.pem, next.pem)); err != nil {
		return nil, err
	}
	wait.For(ctx, reloadTime)
	t.peerCA = next
	if err := t.issueAll(); err != nil || !wait.For(ctx, reloadTime) {
		return nil, err
	}
	if err := t.trustPeers(next.pem); err != nil || !wait.For(ctx, reloadTime) {
		return nil, err
	}
	return slices.DeleteFunc(t.Nodes(), func(node string) bool { return !t.shows(ctx, node) }), nil
}

// trustPeers replaces the certificate authorities that nodes accept for their peers.
func (t *Testbed) trustPeers(pem []byte) error {
	return replaceFile(filepath.Join(t.secrets(), peerCAFile), pem)
}

// shows reports whether a node answers clients with the certificate that its file holds now.
func (t *Testbed) shows(ctx context.Context, node string) bool {
	own := filepath.Join(t.secrets(), node, serverName)
	want, err := tls.LoadX509KeyPair(own+".crt", own+".key")
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	conn, err := t.net.inside(ctx, node)
	if err != nil {
		return false
	}
	defer conn.Close()
	client := tls.Client(conn, &tls.Config{InsecureSkipVerify: true}) // the certificate is compared below
	if client.HandshakeContext(ctx) != nil {
		return false
	}
	return slices.Equal(client.ConnectionState().PeerCertificates[0].Raw, want.Certificate[0])
}
