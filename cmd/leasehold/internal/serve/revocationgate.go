package serve

import (
	"context"
	"fmt"
	"net/http"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

var errRevocationsPending = fmt.Errorf("%w: this node was still loading the other members' revocation lists", cluster.ErrUnavailable)

// revocationGate keeps clients from using a node's first quorum before the node has the other members' revocations.
//
// For example, a node starts without a network, and accepts a write from a user whose revocation it has missed. The write waits
// for a leader. When the network returns, the gate fetches the revocations and fails the write, and the client's retry gets 401.
type revocationGate struct {
	etcd.Node
	revocations *peerRevocations
}

func (g revocationGate) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	if !g.revocations.informed.Load() {
		if err := g.Barrier(ctx); err != nil {
			return fsm.Result{}, err
		}
	}
	return g.Node.Propose(ctx, command)
}

func (g revocationGate) Barrier(ctx context.Context) error {
	if g.revocations.informed.Load() {
		return g.Node.Barrier(ctx)
	}
	missed := g.revocations.missed.Load()
	if err := g.Node.Barrier(ctx); err != nil {
		return err
	}
	return g.inform(ctx, missed)
}

// Ready may wait for one exchange when the node first has a quorum.
func (g revocationGate) Ready() error {
	if err := g.Node.Ready(); err != nil || g.revocations.informed.Load() {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*peerQueryTimeout)
	defer cancel()
	return g.inform(ctx, g.revocations.missed.Load())
}

// inform must be called with a quorum. It returns nil if a client that was accepted at the count missed is still accepted.
func (g revocationGate) inform(ctx context.Context, missed int64) error {
	if !g.revocations.informed.Load() {
		g.revocations.exchange(ctx, true)
	}
	if !g.revocations.informed.Load() || g.revocations.missed.Load() != missed {
		return errRevocationsPending
	}
	return nil
}

// beforeAuthentication covers the requests that do not pass through the gate, such as those for a snapshot.
func (g revocationGate) beforeAuthentication(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !g.revocations.informed.Load() && r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
			_ = g.Ready() // for its exchange only: the status must be available without a quorum
		}
		next.ServeHTTP(w, r)
	})
}
