package serve

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
	"github.com/leasehold/leasehold/fsm"
)

// revocationPeers is a node with an empty revocation file, and the other members as that node sees them.
type revocationPeers struct {
	*joined
	*peerRevocations
	members   map[string]*certfile.Keeper
	failures  map[string]error
	listsSent int
}

func newRevocationPeers(t *testing.T) *revocationPeers {
	p := &revocationPeers{joined: newJoined(t), members: map[string]*certfile.Keeper{}, failures: map[string]error{}}
	p.peerRevocations = newPeerRevocations(p.keeperWith(""), nil, hclog.NewNullLogger())
	p.askMembers, p.isLeader = p.respond, func() bool { return false }
	return p
}

func (p *revocationPeers) keeperWith(lines string) *certfile.Keeper {
	p.RevocationFile = p.write("revoked", []byte(revocation.Header+lines))
	keeper, err := openTrust(p.Config, hclog.NewNullLogger())
	require.NoError(p.t, err)
	return keeper
}

func (p *revocationPeers) respond(ctx context.Context, query string) map[string]cluster.Answer {
	answers := make(map[string]cluster.Answer)
	for id, keeper := range p.members {
		if err := p.failures[id]; err != nil {
			answers[id] = cluster.Answer{Err: err}
			continue
		}
		body, err := (&statusReporter{certificates: keeper}).handlePeerQuery(ctx, query)
		answers[id] = cluster.Answer{Body: body, Err: err}
		p.listsSent += strings.Count(string(body), `"text"`)
	}
	return answers
}

func (p *revocationPeers) chain(name string) []*x509.Certificate {
	return []*x509.Certificate{p.client("ca", name).Certificates[0].Leaf}
}

func (p *revocationPeers) rejectsAfterExchange(user string) bool {
	p.exchange(p.t.Context(), true)
	return p.keeper.RevokedClient(p.chain(user)) != nil
}

func TestAMissedRevocationAppliesWhileAMembersFileHasIt(t *testing.T) {
	p := newRevocationPeers(t)
	p.members["n2"], p.members["n3"] = p.keeperWith("user alice\n"), p.keeperWith("user bob\n")
	before := p.keeper.ClientRevocations()
	assert.True(t, p.rejectsAfterExchange("alice"))
	after := p.keeper.ClientRevocations()
	assert.NotSame(t, before, after, "open connections are checked again")
	assert.True(t, p.rejectsAfterExchange("bob"))
	assert.False(t, p.rejectsAfterExchange("carol"))
	assert.Same(t, after, p.keeper.ClientRevocations())
	assert.Equal(t, 2, p.listsSent, "each list is sent once")
	assert.Empty(t, p.keeper.RevocationFile().Digest, "learned entries are not passed on")

	p.members["n2"] = p.keeperWith("")
	assert.False(t, p.rejectsAfterExchange("alice"))
	p.failures["n3"] = errors.New("the host is down")
	assert.True(t, p.rejectsAfterExchange("bob"))
	delete(p.members, "n3")
	assert.False(t, p.rejectsAfterExchange("bob"))
}

func TestAMembersListRevokesNoCurrentMember(t *testing.T) {
	p := newRevocationPeers(t)
	p.members["n2"] = p.keeperWith("node n2\nnode n9\n")
	p.exchange(t.Context(), true)
	assert.NoError(t, p.keeper.RevokedPeer(p.chain("n2")))
	assert.ErrorIs(t, p.keeper.RevokedPeer(p.chain("n9")), revocation.ErrRevoked)
}

func TestARequestFromBeforeTheFirstQuorumFailsIfARevocationWasMissed(t *testing.T) {
	node := clustertest.New(t, 1, clustertest.Options{Memory: true}).Node(1)
	older := fmt.Errorf("unsupported peer request: %v", cluster.ErrNotTold)
	for name, c := range map[string]struct {
		lines       string
		failure     error
		first, next error
	}{
		"the same list":     {},
		"an older version":  {failure: older},
		"a missed entry":    {lines: "user alice\n", first: errRevocationsPending},
		"no member replies": {failure: errors.New("timeout"), first: errRevocationsPending, next: errRevocationsPending},
	} {
		p := newRevocationPeers(t)
		p.members["n2"], p.failures["n2"] = p.keeperWith(c.lines), c.failure
		gate := revocationGate{node, p.peerRevocations}
		if c.first == nil {
			assert.NoError(t, gate.Barrier(t.Context()), name)
		} else {
			_, err := gate.Propose(t.Context(), fsm.Command{})
			assert.Equal(t, c.first, err, name)
		}
		assert.Equal(t, c.next, gate.Barrier(t.Context()), name)
	}
}
