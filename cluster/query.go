package cluster

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cluster/internal/lineage"
	"github.com/leasehold/leasehold/cluster/internal/peerport"
	"github.com/leasehold/leasehold/cluster/internal/quietlog"
	"github.com/leasehold/leasehold/cluster/internal/rpc"
	"github.com/leasehold/leasehold/cluster/internal/trust"
	"github.com/leasehold/leasehold/fsm"
)

// A query is one request and its response, on a connection of their own. Unlike a call, it needs no membership: only a certificate from
// the peer CA that names the sender's ID.

// purpose is what the sender of a query wants.
type purpose int

const (
	toJoin       purpose = iota // to become a member
	toBind                      // to learn whether the cluster would consider a join; see askBound
	toGetVerdict                // to learn whether it is still a member
	toProbe                     // only the description of the node that responds
	toGetCalled                 // it has found a conflict, which the other node should verify with a probe
)

// purposeFlags is the wire format of a purpose. Versions up to v0.3.1 ignore Probe and CallBack, and up to v0.3.0 also Unbound.
type purposeFlags struct {
	Only     bool `json:"only,omitempty"`
	Unbound  bool `json:"unbound,omitempty"`
	Probe    bool `json:"probe,omitempty"`
	CallBack bool `json:"callBack,omitempty"`
}

func (p purpose) flags() purposeFlags {
	probe := p == toProbe || p == toGetCalled
	return purposeFlags{Only: probe || p == toGetVerdict, Unbound: p == toBind, Probe: probe, CallBack: p == toGetCalled}
}

func (f purposeFlags) purpose() purpose {
	switch {
	case f.Probe && f.CallBack:
		return toGetCalled
	case f.Probe:
		return toProbe
	case f.Only:
		return toGetVerdict
	case f.Unbound:
		return toBind
	}
	return toJoin
}

func (f purposeFlags) joins() bool { return f.purpose() == toJoin || f.purpose() == toBind }

// query describes its sender.
type query struct {
	Version     int    `json:"version"` // helloVersion
	ID          string `json:"id"`
	Incarnation string `json:"incarnation"`
	Address     string `json:"address"` // of its peer port
	Level       uint64 `json:"level"`   // the highest feature level that it knows
	Nonvoter    bool   `json:"nonvoter,omitempty"`
	purposeFlags

	// Versions up to v0.3.1 ignore the rest.
	Cluster   string        `json:"cluster,omitempty"`
	Committed lineage.Point `json:"committed,omitzero"`
	Peer      string        `json:"peer,omitempty"`      // in a probe: the ID that the sender expects here
	Directory string        `json:"directory,omitempty"` // and its incarnation
	Led       bool          `json:"led,omitempty"`       // the sender has a leader and may serve; not sent up to v0.4.0
}

func (q query) introduction() peerport.Introduction {
	return peerport.Introduction{Cluster: q.Cluster, Incarnation: q.Incarnation, Expects: q.Directory}
}

// response is the answer of the cluster, which the member that was asked passes on.
type response struct {
	ID          string            `json:"id"`                    // of the member that answers
	Incarnation string            `json:"incarnation,omitempty"` // of that member
	Revision    uint64            `json:"revision,omitempty"`    // that its state has reached; versions up to v0.3.1 need it
	Addresses   map[string]string `json:"addresses,omitempty"`   // of the members, if the node that asks is one now
	Admission   uint64            `json:"admission,omitempty"`   // see admission.go; 0 for a voter, and from versions up to v0.3.0
	Refusal     string            `json:"refusal,omitempty"`
	Code        string            `json:"code,omitempty"` // of the refusal, where it is one of refusals

	// Versions up to v0.3.1 do not send the rest, which describes the member that answers.
	Cluster   string           `json:"cluster,omitempty"`
	Process   string           `json:"process,omitempty"`
	Address   string           `json:"address,omitempty"`
	Committed lineage.Point    `json:"committed,omitzero"`
	Relation  lineage.Relation `json:"relation,omitempty"` // of its history and the asker's
	Voters    []string         `json:"voters,omitempty"`   // see ledVoters

	// Versions up to v0.4.0 do not send the rest.
	LogEnd     lineage.Point `json:"logEnd,omitzero"`
	Since      uint64        `json:"since,omitempty"` // see trust.Generation
	Replaces   []string      `json:"replaces,omitempty"`
	Started    int64         `json:"started,omitempty"`
	ReplacedBy string        `json:"replacedBy,omitempty"`
	Reverted   bool          `json:"reverted,omitempty"` // see Status
	Suspends   bool          `json:"suspends,omitempty"` // that is its trust.Reaction to a claim
	Revoked    string        `json:"revoked,omitempty"`  // why it rejects the asker's certificate

	// untrusted is the response of a node whose certificate is revoked. All other fields are then empty, as if it had not responded.
	untrusted *response
}

func (r response) generation() trust.Generation {
	return trust.Generation{Cluster: r.Cluster, Since: r.Since, Replaces: r.Replaces, Started: r.Started}
}

// led reports whether the node has a leader and may serve.
func (r response) led() bool { return len(r.Voters) > 0 && r.ReplacedBy == "" }

// rejection describes a response in which Revoked is set.
func (r response) rejection() error { return fmt.Errorf("%s rejects this node: %s", r.ID, r.Revoked) }

func (n *Node) newQuery(to purpose) query {
	return query{
		Version: helloVersion, ID: n.config.ID, Incarnation: n.config.Incarnation, Address: n.config.Advertise, purposeFlags: to.flags(),
		Level: fsm.LevelNewest, Nonvoter: n.config.JoinAsNonvoter, Cluster: n.peers.clusterID(), Committed: n.fullHistory().Tip(),
		Led: !n.leaderless() && n.peers.Replaced() == nil,
	}
}

// ask sends one question to the node at address. The answer names its sender, also if the error is a refusal.
func (n *Node) ask(ctx context.Context, address string, question query) (response, error) {
	ctx, cancel := context.WithTimeout(ctx, n.varied("joinTimeout", joinTimeout, joinTimeout/10))
	defer cancel()
	answer, err := question.send(ctx, n.config.JoinDial, n.config.revoked, address)
	if answer.Revoked != "" {
		n.peers.Obstacle.Set(answer.rejection())
	}
	return answer, err
}

func (q query) send(ctx context.Context, dial func(context.Context, string) (net.Conn, error), revoked func(net.Conn) error, address string) (answer response, err error) {
	conn, err := dial(ctx, address)
	if err != nil {
		return answer, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := rpc.WriteHello(conn, encodeJSON(q)); err != nil {
		return answer, err
	}
	reply, err := rpc.ReadHello(bufio.NewReader(conn))
	if err != nil {
		return answer, err
	}
	if err := json.Unmarshal(reply, &answer); err != nil {
		return response{}, err
	}
	if proven := provenNames(conn); proven != nil && !slices.Contains(proven, answer.ID) {
		return response{}, fmt.Errorf("%w: %v, not %s", peerport.ErrWrongPeer, proven, answer.ID)
	}
	if err := revoked(conn); err != nil {
		return response{untrusted: new(answer)}, err
	}
	if answer.Process == "" && strings.Contains(answer.Refusal, "not applied") {
		answer.Code = "" // versions up to v0.3.1 report their own failed call to the leader as a verdict
	}
	if answer.Refusal != "" {
		return answer, refusal{answer.ID + " says: " + answer.Refusal, refusals[answer.Code]}
	}
	return answer, nil
}

// provenNames returns the IDs that the certificate at the other end names, nil if the connection proves none.
func provenNames(conn net.Conn) []string {
	if proof, ok := conn.(interface{ PeerNames() []string }); ok {
		return proof.PeerNames()
	}
	return nil
}

// acceptQueries responds to queries until the listener is closed.
func (n *Node) acceptQueries() {
	forValid, forRevoked := make(chan struct{}, maxJoining), make(chan struct{}, maxJoining)
	unanswered := quietlog.NewRefusals(n.logger, "failed to respond to a join request or probe")
	for {
		conn, err := n.config.JoinListener.Accept()
		if err != nil {
			return
		}
		slots := forValid
		if n.config.revoked(conn) != nil { // it must not keep other nodes from joining or probing
			slots = forRevoked
		}
		select {
		case slots <- struct{}{}:
		default:
			_ = conn.Close() // the node asks again
			continue
		}
		n.tasks.Go(func() {
			defer func() { <-slots }()
			defer conn.Close()
			ctx, cancel := context.WithTimeout(n.ctx, n.varied("joinTimeout", joinTimeout, joinTimeout/10))
			defer cancel()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			if err := n.answerQuery(ctx, conn); err != nil && n.ctx.Err() == nil {
				unanswered.Log(conn.RemoteAddr(), err)
			}
		})
	}
}

func (n *Node) answerQuery(ctx context.Context, conn net.Conn) error {
	payload, err := rpc.ReadHello(bufio.NewReaderSize(conn, 4<<10))
	if err != nil {
		return err
	}
	var question query
	if err := json.Unmarshal(payload, &question); err != nil {
		return err
	}
	revoked := n.config.revoked(conn)
	answer, err := n.considerQuery(ctx, conn, question, revoked)
	if err == nil && question.joins() {
		n.reportJoin(conn, question.ID, nil)
	}
	if err != nil {
		answer = response{Refusal: err.Error()}
		for code, kind := range refusals {
			if errors.Is(err, kind) {
				answer.Code = code
			}
		}
	}
	if revoked != nil {
		answer.Revoked = revoked.Error()
	}
	answer.ID, answer.Incarnation, answer.Revision = n.config.ID, n.config.Incarnation, n.State().Revision()
	answer.Cluster, answer.Process, answer.Address, answer.Voters = n.peers.clusterID(), n.peers.process, n.config.Advertise, n.ledVoters()
	history := n.fullHistory()
	answer.Committed, answer.Relation = history.Tip(), history.Compare(question.Committed)
	own := n.peers.generation()
	answer.Since, answer.Replaces, answer.Started = own.Since, own.Replaces, own.Started
	answer.ReplacedBy, answer.Suspends = n.peers.Record().ReplacedBy, n.peers.claim().Reaction() == trust.Suspend
	answer.LogEnd, answer.Reverted = n.peers.reportedLogEnd()
	return rpc.WriteHello(conn, encodeJSON(answer))
}

func (n *Node) considerQuery(ctx context.Context, conn net.Conn, question query, revoked error) (response, error) {
	proven, wants := provenNames(conn), question.purpose()
	switch {
	case question.Version != helloVersion:
		return response{}, fmt.Errorf("unsupported protocol version %d", question.Version)
	case question.ID == "" || question.Incarnation == "":
		return response{}, errors.New("the request names no node")
	case proven != nil && !slices.Contains(proven, question.ID):
		return response{}, fmt.Errorf("the certificate names %v, not %s", proven, question.ID)
	case revoked != nil && question.joins():
		n.reportJoin(conn, question.ID, revoked)
		return response{}, revoked
	case revoked != nil && wants != toGetVerdict: // its probe gets a response, but has no effect
		return response{}, nil
	case wants == toProbe, wants == toGetCalled:
		n.peers.noteProbe(question)
		n.prober.probedBy(ctx, question)
		return response{}, nil
	case n.peers.otherCluster(question.ID, question.introduction()):
		return response{}, trust.ErrOtherCluster
	case n.peers.suspended() != nil:
		return response{}, n.peers.suspended()
	case wants != toGetVerdict && !n.formed() && n.forming.known()[question.ID] == question.Incarnation:
		// This node has formed the cluster with the node that asks, and may need its vote before a leader can answer.
		return response{Addresses: n.addresses.known()}, nil
	case wants == toGetVerdict && n.life.now().phase == restoring:
		return response{}, fmt.Errorf("a restore is in progress here, and node %s has data of the former cluster: %w", question.ID, errFormer)
	case !n.formed():
		return response{}, errors.New("this node is not part of a cluster yet, or has not caught up with it (to form a new one, all its members need --initial-cluster)")
	case wants == toGetVerdict:
		return response{}, n.stillMember(ctx, question)
	case wants == toBind:
		return response{}, errUnbound
	}
	answer, err := n.requestMembers(ctx, memberRequest{
		Op: memberJoin, ID: question.ID, Address: question.Address, Incarnation: question.Incarnation,
		Level: question.Level, Nonvoter: question.Nonvoter,
	})
	return response{Addresses: answer.Addresses, Admission: answer.Admission}, err
}
