package serve

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/tick"
	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/revocation"
)

// maxListTimeout bounds the wait for a member's list. The wait starts at peerQueryTimeout, and doubles after each failure.
const maxListTimeout = 16 * time.Second

// revocationResponse describes a member's --revocation-file. It never includes what that member has learned, so an entry
// is forgotten once no member's file has it.
type revocationResponse struct {
	Digest string `json:"digest"`         // "" without entries
	Text   []byte `json:"text,omitempty"` // only if the query names Digest
}

// respondWithRevocations handles queryRevocations. wanted has digests, separated by commas.
func respondWithRevocations(file certfile.RevocationFile, wanted string) ([]byte, error) {
	response := revocationResponse{Digest: file.Digest}
	if slices.Contains(strings.Split(wanted, ","), file.Digest) {
		response.Text = file.Text
	}
	return json.Marshal(response)
}

// peerRevocations makes a node apply the revocation files of the other members, in addition to its own. It keeps them in memory.
// A member's last list stays in force while that member does not respond, until it is removed from the cluster.
type peerRevocations struct {
	keeper     *certfile.Keeper
	askMembers func(ctx context.Context, query string) map[string]cluster.Answer
	isLeader   func() bool
	logger     hclog.Logger

	informed atomic.Bool  // an exchange that began with a quorum has succeeded; never reset
	missed   atomic.Int64 // counts the fetched lists that revoke more than this node's file

	turn        chan struct{}               // has a value during an exchange; guards the fields below
	digests     map[string]string           // of the list in force, by member
	lists       map[string]*revocation.List // by digest
	listTimeout time.Duration
}

func newPeerRevocations(keeper *certfile.Keeper, node *cluster.Node, logger hclog.Logger) *peerRevocations {
	return &peerRevocations{
		keeper: keeper, askMembers: node.AskMembers, logger: logger,
		isLeader: func() bool { return node.Summary().Role == "leader" },
		turn:     make(chan struct{}, 1), lists: map[string]*revocation.List{}, listTimeout: peerQueryTimeout,
	}
}

// run exchanges until ctx is canceled. ready is cluster.Node.Ready.
func (p *peerRevocations) run(ctx context.Context, ready func() error) {
	for ctx.Err() == nil {
		tick.Wait(ctx, peerQueryInterval)
		p.exchange(ctx, ready() == nil)
	}
}

// exchange applies the current lists of the members that respond. hasQuorum says that the node has just reached a quorum,
// and so knows the current members.
func (p *peerRevocations) exchange(ctx context.Context, hasQuorum bool) {
	wasInformed := p.informed.Load()
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return
	}
	if !wasInformed && p.informed.Load() {
		return // many requests may have waited for the same exchange
	}

	own := p.keeper.RevocationFile()
	p.lists[""], p.lists[own.Digest] = nil, own.List
	members, responses := p.ask(ctx, peerQueryTimeout, nil)
	p.fetchUnknown(ctx, responses, own.List)
	complete := p.apply(members, responses)
	heard := len(responses) > 0 || p.isLeader() // the only voter has a quorum without any response
	if hasQuorum && heard && complete && ctx.Err() == nil {
		p.informed.Store(true)
	}
}

// ask returns the IDs of the other members, and the responses of those that respond in time.
func (p *peerRevocations) ask(ctx context.Context, timeout time.Duration, wanted []string) ([]string, map[string]revocationResponse) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answers := p.askMembers(ctx, queryRevocations+strings.Join(wanted, ","))
	responses := make(map[string]revocationResponse)
	for id, answer := range answers {
		var response revocationResponse
		switch {
		case answer.Err == nil && json.Unmarshal(answer.Body, &response) == nil:
			responses[id] = response
		case answer.Err != nil && strings.Contains(answer.Err.Error(), cluster.ErrNotTold.Error()):
			responses[id] = revocationResponse{} // an older version, which shares no list
		}
	}
	return slices.Collect(maps.Keys(answers)), responses
}

// fetchUnknown adds the lists to p.lists that the responses name, and that it lacks.
func (p *peerRevocations) fetchUnknown(ctx context.Context, responses map[string]revocationResponse, own *revocation.List) {
	var wanted []string
	for _, response := range responses {
		if !p.knows(response.Digest) {
			wanted = append(wanted, response.Digest)
		}
	}
	if len(wanted) == 0 {
		return
	}
	_, withText := p.ask(ctx, p.listTimeout, wanted)
	for id, response := range withText {
		if p.knows(response.Digest) || response.Text == nil {
			continue
		}
		list, err := revocation.Parse(response.Text)
		if err != nil {
			p.logger.Error("cannot read the revocation list of another member", "member", id, "error", err)
		}
		p.lists[response.Digest] = list
		if !own.CoversAll(list) {
			p.missed.Add(1)
			p.logger.Info("applying revocations that another member has, and this node's --revocation-file lacks", "member", id)
		}
	}
	if slices.ContainsFunc(wanted, func(digest string) bool { return !p.knows(digest) }) {
		p.listTimeout = min(2*p.listTimeout, maxListTimeout)
	} else {
		p.listTimeout = peerQueryTimeout
	}
}

// apply puts the members' lists in force, and forgets all others. It reports whether each response's list is known.
func (p *peerRevocations) apply(members []string, responses map[string]revocationResponse) (complete bool) {
	complete = true
	digests, lists := make(map[string]string), make(map[string]*revocation.List)
	for _, id := range members {
		digest := p.digests[id]
		response, responded := responses[id]
		if responded && p.knows(response.Digest) {
			digest = response.Digest
		} else if responded {
			complete = false
		}
		digests[id], lists[digest] = digest, p.lists[digest]
	}
	if !maps.Equal(digests, p.digests) { // a change makes the node check each connection again
		p.keeper.SetMemberRevocations(slices.Collect(maps.Values(lists)), members)
	}
	p.digests, p.lists = digests, lists
	return complete
}

func (p *peerRevocations) knows(digest string) bool {
	_, known := p.lists[digest]
	return known
}
