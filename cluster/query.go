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

// A query is a single request and response on a dedicated connection. Unlike an RPC, it does not require membership, only a certificate
// from the peer CA that names the sender's ID.

// purpose is what the sender of a query wants.
type purpose int

const (
	toJoin            purpose = iota // to become a member
	toCheckJoin                      // to check that the cluster accepts joins, without joining yet; see requestJoin
	toCheckMembership                // to check whether the sender is still a member
	toProbe                          // to get a description of the responding node
	toRequestProbe                   // to report a log conflict, which the receiver should verify with a probe of its own
)

// purposeFlags is the wire format of a purpose. Versions up to v0.3.1 ignore Probe and CallBack, and up to v0.3.0 also Unbound.
type purposeFlags struct {
	Only     bool `json:"only,omitempty"`
	Unbound  bool `json:"unbound,omitempty"`
	Probe    bool `json:"probe,omitempty"`
	CallBack bool `json:"callBack,omitempty"`
}

func (p purpose) flags() purposeFlags {
	probe := p == toProbe || p == toRequestProbe
	return purposeFlags{Only: probe || p == toCheckMembership, Unbound: p == toCheckJoin, Probe: probe, CallBack: p == toRequestProbe}
}

func (f purposeFlags) purpose() purpose {
	switch {
	case f.Probe && f.CallBack:
		return toRequestProbe
	case f.Probe:
		return toProbe
	case f.Only:
		return toCheckMembership
	case f.Unbound:
		return toCheckJoin
	}
	return toJoin
}

func (f purposeFlags) isJoin() bool { return f.purpose() == toJoin || f.purpose() == toCheckJoin }

// query is the request of a join, membership check or probe. Unless stated otherwise, its fields describe the sender.
type query struct {
	Version     int    `json:"version"` // helloVersion
	ID          string `json:"id"`
	Incarnation string `json:"incarnation"`
	Address     string `json:"address"` // the sender's peer address
	Level       uint64 `json:"level"`   // the highest feature level that the sender supports
	Nonvoter    bool   `json:"nonvoter,omitempty"`
	purposeFlags

	// Versions up to v0.3.1 ignore the rest.
	Cluster   string        `json:"cluster,omitempty"`
	Committed lineage.Point `json:"committed,omitzero"`
	Peer      string        `json:"peer,omitempty"`      // in a probe: the ID that the sender expects the receiver to have
	Directory string        `json:"directory,omitempty"` // in a probe: the incarnation that the sender expects the receiver to have
	Led       bool          `json:"led,omitempty"`       // the sender has a leader and may serve; not sent up to v0.4.0
}

func (q query) introduction() peerport.Introduction {
	return peerport.Introduction{Cluster: q.Cluster, Incarnation: q.Incarnation, Expects: q.Directory}
}

// response is the response to a query.
type response struct {
	ID          string            `json:"id"`                    // the responder's node ID
	Incarnation string            `json:"incarnation,omitempty"` // the responder's incarnation
	Revision    uint64            `json:"revision,omitempty"`    // the responder's current revision; versions up to v0.3.1 need it
	Addresses   map[string]string `json:"addresses,omitempty"`   // after a successful join: the members' peer addresses
	Admission   uint64            `json:"admission,omitempty"`   // admission index (see admission.go); 0 for a voter, and up to v0.3.0
	Refusal     string            `json:"refusal,omitempty"`     // the error message, if the query was rejected
	Code        string            `json:"code,omitempty"`        // the error's key in errorsByCode, if it has one

	// The remaining fields describe the responder. Versions up to v0.3.1 do not send them.
	Cluster   string           `json:"cluster,omitempty"`
	Process   string           `json:"process,omitempty"`
	Address   string           `json:"address,omitempty"`
	Committed lineage.Point    `json:"committed,omitzero"`
	Relation  lineage.Relation `json:"relation,omitempty"` // how its committed log relates to the sender's
	Voters    []string         `json:"voters,omitempty"`   // its voters as ID/INCARNATION; empty if it knows no leader

	// Versions up to v0.4.0 do not send the rest.
	LogEnd     lineage.Point `json:"logEnd,omitzero"`
	Since      uint64        `json:"since,omitempty"` // Since, Replaces and Started are those of its trust.Generation
	Replaces   []string      `json:"replaces,omitempty"`
	Started    int64         `json:"started,omitempty"`
	ReplacedBy string        `json:"replacedBy,omitempty"`
	Reverted   bool          `json:"reverted,omitempty"` // see Status.Reverted
	Suspends   bool          `json:"suspends,omitempty"` // it suspends serving if another cluster claims it (trust.Suspend)
	Revoked    string        `json:"revoked,omitempty"`  // why it rejects the sender's certificate as revoked

	// untrusted is the response of a node whose certificate is revoked. All other fields are then empty, as if it had not responded.
	untrusted *response
}

func (r response) generation() trust.Generation {
	return trust.Generation{Cluster: r.Cluster, Since: r.Since, Replaces: r.Replaces, Started: r.Started}
}

// hasLeader reports whether the responder knows a leader, and its cluster has not been replaced.
func (r response) hasLeader() bool { return len(r.Voters) > 0 && r.ReplacedBy == "" }

// rejection returns the error for a response in which Revoked is set.
func (r response) rejection() error { return fmt.Errorf("%s rejects this node: %s", r.ID, r.Revoked) }

func (n *Node) newQuery(to purpose) query {
	return query{
		Version: helloVersion, ID: n.config.ID, Incarnation: n.config.Incarnation, Address: n.config.Advertise, purposeFlags: to.flags(),
		Level: fsm.LevelNewest, Nonvoter: n.config.JoinAsNonvoter, Cluster: n.peers.clusterID(), Committed: n.fullHistory().Tip(),
		Led: !n.leaderless() && n.peers.Replaced() == nil,
	}
}

// sendQuery sends req to the node at address. The response identifies that node even if the error is a rejection.
func (n *Node) sendQuery(ctx context.Context, address string, req query) (response, error) {
	ctx, cancel := context.WithTimeout(ctx, n.varied("joinTimeout", joinTimeout, joinTimeout/10))
	defer cancel()
	resp, err := req.send(ctx, n.config.JoinDial, n.config.revoked, address)
	if resp.Revoked != "" {
		n.peers.Obstacle.Set(resp.rejection())
	}
	return resp, err
}

func (q query) send(ctx context.Context, dial func(context.Context, string) (net.Conn, error), revoked func(net.Conn) error, address string) (resp response, err error) {
	conn, err := dial(ctx, address)
	if err != nil {
		return resp, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := rpc.WriteHello(conn, encodeJSON(q)); err != nil {
		return resp, err
	}
	reply, err := rpc.ReadHello(bufio.NewReader(conn))
	if err != nil {
		return resp, err
	}
	if err := json.Unmarshal(reply, &resp); err != nil {
		return response{}, err
	}
	if proven := provenNames(conn); proven != nil && !slices.Contains(proven, resp.ID) {
		return response{}, fmt.Errorf("%w: %v, not %s", peerport.ErrWrongPeer, proven, resp.ID)
	}
	if err := revoked(conn); err != nil {
		return response{untrusted: new(resp)}, err
	}
	if resp.Process == "" && strings.Contains(resp.Refusal, "not applied") {
		resp.Code = "" // versions up to v0.3.1 set a code even if only their own call to the leader failed
	}
	if resp.Refusal != "" {
		return resp, rejectionError{resp.ID + " says: " + resp.Refusal, errorsByCode[resp.Code]}
	}
	return resp, nil
}

// provenNames returns the node IDs in the remote node's certificate, or nil if the connection is not authenticated.
func provenNames(conn net.Conn) []string {
	if proof, ok := conn.(interface{ PeerNames() []string }); ok {
		return proof.PeerNames()
	}
	return nil
}

// acceptQueries responds to queries until the listener is closed.
func (n *Node) acceptQueries() {
	validSlots, revokedSlots := make(chan struct{}, maxConcurrentQueries), make(chan struct{}, maxConcurrentQueries)
	failureLog := quietlog.NewRefusals(n.logger, "failed to respond to a join request or probe")
	for {
		conn, err := n.config.JoinListener.Accept()
		if err != nil {
			return
		}
		slots := validSlots
		if n.config.revoked(conn) != nil { // revoked nodes must not use up the slots of valid ones
			slots = revokedSlots
		}
		select {
		case slots <- struct{}{}:
		default:
			_ = conn.Close() // the sender retries
			continue
		}
		n.tasks.Go(func() {
			defer func() { <-slots }()
			defer conn.Close()
			ctx, cancel := context.WithTimeout(n.ctx, n.varied("joinTimeout", joinTimeout, joinTimeout/10))
			defer cancel()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			if err := n.serveQuery(ctx, conn); err != nil && n.ctx.Err() == nil {
				failureLog.Log(conn.RemoteAddr(), err)
			}
		})
	}
}

func (n *Node) serveQuery(ctx context.Context, conn net.Conn) error {
	payload, err := rpc.ReadHello(bufio.NewReaderSize(conn, 4<<10))
	if err != nil {
		return err
	}
	var req query
	if err := json.Unmarshal(payload, &req); err != nil {
		return err
	}
	revoked := n.config.revoked(conn)
	resp, err := n.handleQuery(ctx, conn, req, revoked)
	if err == nil && req.isJoin() {
		n.reportJoin(conn, req.ID, nil)
	}
	if err != nil {
		resp = response{Refusal: err.Error()}
		for code, kind := range errorsByCode {
			if errors.Is(err, kind) {
				resp.Code = code
			}
		}
	}
	if revoked != nil {
		resp.Revoked = revoked.Error()
	}
	resp.ID, resp.Incarnation, resp.Revision = n.config.ID, n.config.Incarnation, n.State().Revision()
	resp.Cluster, resp.Process, resp.Address, resp.Voters = n.peers.clusterID(), n.peers.process, n.config.Advertise, n.votersIfLeaderKnown()
	history := n.fullHistory()
	resp.Committed, resp.Relation = history.Tip(), history.Compare(req.Committed)
	own := n.peers.generation()
	resp.Since, resp.Replaces, resp.Started = own.Since, own.Replaces, own.Started
	resp.ReplacedBy, resp.Suspends = n.peers.Record().ReplacedBy, n.peers.claim().Reaction() == trust.Suspend
	resp.LogEnd, resp.Reverted = n.peers.reportedLogEnd()
	return rpc.WriteHello(conn, encodeJSON(resp))
}

func (n *Node) handleQuery(ctx context.Context, conn net.Conn, req query, revoked error) (response, error) {
	proven, purpose := provenNames(conn), req.purpose()
	switch {
	case req.Version != helloVersion:
		return response{}, fmt.Errorf("unsupported protocol version %d", req.Version)
	case req.ID == "" || req.Incarnation == "":
		return response{}, errors.New("the request has no node ID or no incarnation")
	case proven != nil && !slices.Contains(proven, req.ID):
		return response{}, fmt.Errorf("the certificate names %v, not %s", proven, req.ID)
	case revoked != nil && req.isJoin():
		n.reportJoin(conn, req.ID, revoked)
		return response{}, revoked
	case revoked != nil && purpose != toCheckMembership: // a revoked node's probe gets a response, but has no effect
		return response{}, nil
	case purpose == toProbe, purpose == toRequestProbe:
		n.peers.recordClaimFromProbe(req)
		n.prober.handleProbe(ctx, req)
		return response{}, nil
	case n.peers.otherCluster(req.ID, req.introduction()):
		return response{}, trust.ErrOtherCluster
	case n.peers.suspended() != nil:
		return response{}, n.peers.suspended()
	case purpose != toCheckMembership && !n.formed() && n.bootstrapRecord.known()[req.ID] == req.Incarnation:
		// This node bootstrapped the cluster with the sender as a member, and may need the sender's vote before any leader can handle the join.
		return response{Addresses: n.addresses.known()}, nil
	case purpose == toCheckMembership && n.lifecycle.load().phase == restoring:
		return response{}, fmt.Errorf("a restore is in progress on this node, and node %s has data of the former cluster: %w", req.ID, errFormerClusterData)
	case !n.formed():
		return response{}, errors.New("this node is not part of a cluster yet, or has not caught up with it (to form a new one, all its members need --initial-cluster)")
	case purpose == toCheckMembership:
		return response{}, n.checkMembership(ctx, req)
	case purpose == toCheckJoin:
		return response{}, errJoinNotStored
	}
	resp, err := n.requestMembers(ctx, memberRequest{
		Op: memberJoin, ID: req.ID, Address: req.Address, Incarnation: req.Incarnation,
		Level: req.Level, Nonvoter: req.Nonvoter,
	})
	return response{Addresses: resp.Addresses, Admission: resp.Admission}, err
}
