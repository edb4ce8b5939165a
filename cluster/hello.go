package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cluster/internal/datadir"
	"github.com/leasehold/leasehold/cluster/internal/peerport"
	"github.com/leasehold/leasehold/cluster/internal/trust"
	"github.com/leasehold/leasehold/fsm"
)

// hello is the first frame in each direction of an RPC connection. It identifies the sender, and the node that the sender expects at the
// other end.
type hello struct {
	Version       int    `json:"version"`
	ID            string `json:"id"`
	Incarnation   string `json:"incarnation"`
	Cluster       string `json:"cluster,omitempty"`
	Process       string `json:"process,omitempty"`   // random ID of the sender's process
	Peer          string `json:"peer"`                // the node ID that the sender expects the receiver to have
	PeerDataDirID string `json:"directory,omitempty"` // the data directory ID that the sender expects the receiver to have
	Address       string `json:"address,omitempty"`   // the sender's peer address
	Refusal       string `json:"refusal,omitempty"`   // only in the response: why the connection is rejected
	Wiped         bool   `json:"wiped,omitempty"`     // only in the response: the caller is rejected because its ID is registered with another data directory
}

const helloVersion = 1

func (h hello) introduction() peerport.Introduction {
	return peerport.Introduction{Cluster: h.Cluster, Incarnation: h.Incarnation, Process: h.Process, Expects: h.PeerDataDirID}
}

func (n *Node) hello(peer string) hello {
	own := n.peers.introductionFor(peer)
	return hello{
		Version: helloVersion, ID: n.config.ID, Peer: peer, Address: n.config.Advertise,
		Cluster: own.Cluster, Incarnation: own.Incarnation, Process: own.Process, PeerDataDirID: own.Expects,
	}
}

// identity is the response to the kindIdentity RPC. It describes the responding node, and what that node knows about the caller.
type identity struct {
	ID          string `json:"id"`
	Incarnation string `json:"incarnation"`
	Empty       bool   `json:"empty"`              // the responder's data directory belongs to no cluster
	IsMember    bool   `json:"formed"`             // the responder's state machine lists the responder as a member
	Restoring   bool   `json:"restored,omitempty"` // the responder is about to bootstrap a cluster from a restored state
	// ProbedBy names a node of a working cluster that has recently probed the responder, while the responder belongs to no cluster.
	ProbedBy string `json:"probedBy,omitempty"`
	// CallerDataDirID is the caller's data directory ID according to the responder. It is empty unless the caller is a voter.
	CallerDataDirID string `json:"known"`

	InitialDataDirIDs map[string]string `json:"forming,omitempty"` // if the responder bootstrapped the cluster, the initial members' data directory IDs by node ID

	Level     uint64            `json:"level,omitempty"`     // the highest feature level that the responder supports; a leader of v0.7.0 requires it
	Initial   []string          `json:"initial,omitempty"`   // the sorted IDs in the responder's Config.Initial; nil if the responder has Config.Join set
	Addresses map[string]string `json:"addresses,omitempty"` // the members' peer addresses, as far as the responder knows them
}

// helloExchanger performs the handshake of RPC connections, in which both sides send a hello frame.
type helloExchanger struct{ node *Node }

// Dial implements rpc.Caller.
func (g helloExchanger) Dial(ctx context.Context, peer string) (net.Conn, error) {
	return g.node.config.Dial(ctx, peer)
}

// Hello implements rpc.Caller: it returns the encoded hello frame that this node sends after dialing peer.
func (g helloExchanger) Hello(peer string) []byte { return encodeJSON(g.node.hello(peer)) }

// Greeted implements rpc.Caller: it checks the hello frame with which the dialed peer responded.
func (g helloExchanger) Greeted(peer string, resp []byte) error {
	var peerHello hello
	if err := json.Unmarshal(resp, &peerHello); err != nil {
		return err
	}
	switch {
	case peerHello.Wiped:
		g.node.directoryIDRejected.Store(true)
		g.node.saveClusterHintForRepair(peerHello.ID, peerHello.Incarnation)
		return fmt.Errorf("%s rejected the connection: %w", peer, errDataDirIDRejected)
	case peerHello.Refusal != "":
		err := fmt.Errorf("%s rejected the connection: %s", peer, peerHello.Refusal)
		g.node.peers.Obstacle.Set(err)
		return err
	case peerHello.ID != peer:
		return fmt.Errorf("expected node %s at this address, but node %s responded", peer, peerHello.ID)
	}
	if err := cmp.Or(g.node.peers.acceptRPCs(peer, peerHello.introduction()), g.node.peers.DivergedFrom(peer)); err != nil {
		return err
	}
	g.node.addresses.setAdvertised(peerHello.ID, peerHello.Address)
	return nil
}

// Greet implements rpc.Handler: it checks the hello frame of an incoming connection, and returns the caller's ID and this node's hello frame.
func (g helloExchanger) Greet(conn net.Conn, payload []byte) (peer string, resp []byte, err error) {
	var peerHello hello
	if err := json.Unmarshal(payload, &peerHello); err != nil {
		return "", nil, err
	}
	own := g.node.hello(peerHello.ID)
	var rejection error
	switch {
	case peerHello.Version != helloVersion:
		rejection = fmt.Errorf("unsupported protocol version %d", peerHello.Version)
	case authenticatedID(conn) != "" && authenticatedID(conn) != peerHello.ID:
		rejection = fmt.Errorf("the caller's peer certificate is for node %s, but the caller sent a different node ID", authenticatedID(conn))
	case peerHello.Peer != g.node.config.ID:
		rejection = fmt.Errorf("this is node %s, not %s", g.node.config.ID, peerHello.Peer)
	default:
		rejection = g.node.peers.acceptRPCs(peerHello.ID, peerHello.introduction())
		if rejection == nil {
			rejection = g.node.prober.verifyProcess(peerHello.ID, peerHello.introduction())
		}
	}
	if rejection != nil {
		own.Refusal, own.Wiped = rejection.Error(), errors.Is(rejection, trust.ErrNotIncarnation)
	} else {
		g.node.addresses.setAdvertised(peerHello.ID, peerHello.Address)
	}
	return peerHello.ID, encodeJSON(own), rejection
}

// Admits implements rpc.Handler: it reports whether a connected peer may still send RPCs.
func (g helloExchanger) Admits(peer string) bool {
	return (!g.node.isRecordedMember() || g.node.addresses.isMember(peer)) && g.node.peers.DivergedFrom(peer) == nil
}

// authenticatedID returns the remote node's ID as authenticated by the connection, or "" if the connection is not authenticated.
func authenticatedID(conn net.Conn) string {
	if authenticated, ok := conn.(interface{ PeerID() string }); ok {
		return authenticated.PeerID()
	}
	return ""
}

func (n *Node) identity(callerID string) identity {
	known := ""
	// Leave the ID empty for a non-voter. It then repeats its join request, in case its first join was interrupted.
	if n.isVoter(callerID) {
		known = n.dataDirIDOf(callerID)
	}
	probedBy := ""
	if prober := n.peers.ProbedBy.Err(); prober != nil && n.raft() == nil {
		probedBy = prober.Error()
	}
	return identity{
		ProbedBy:          probedBy,
		InitialDataDirIDs: n.bootstrapRecord.known(),
		ID:                n.config.ID,
		Incarnation:       n.config.Incarnation,
		Empty:             n.raft() == nil,
		IsMember:          n.isRecordedMember(),
		Restoring:         n.lifecycle.load().phase == restoring,
		CallerDataDirID:   known,
		Level:             fsm.LevelNewest,
		Initial:           n.idsToBootstrap(),
		Addresses:         n.addresses.known(),
	}
}

// idsToBootstrap returns the sorted IDs of the members with which this node would bootstrap a cluster, or nil if it joins one instead.
func (n *Node) idsToBootstrap() []string {
	if len(n.config.Join) > 0 {
		return nil
	}
	return n.config.initialIDs()
}

func encodeJSON(v any) []byte {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err) // cannot happen: callers pass only plain structs, maps and slices
	}
	return data
}

// bootstrapRecord has the data directory IDs (incarnations) of all initial members. The member that bootstraps the cluster collects the IDs from the
// others, and persists them before it creates the cluster. After a crash it uses the persisted IDs, because members that have meanwhile started Raft
// no longer take part in a bootstrap.
type bootstrapRecord struct {
	mu         sync.Mutex // guards dataDirIDs
	dataDirIDs map[string]string
}

// known returns the data directory IDs by member ID, or nil if this node has not bootstrapped a cluster. The map never changes.
func (f *bootstrapRecord) known() map[string]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.dataDirIDs
}

// saveClusterHintForRepair is called when another node rejects this node's data directory or blocks its bootstrap. It saves that other node's IDs in
// datadir.MembersFile, unless the file exists. `leasehold repair` uses the file to find out which cluster an otherwise empty data directory belongs
// to.
func (n *Node) saveClusterHintForRepair(memberID, dataDirID string) {
	if n.config.Dir == "" || dataDirID == "" || durable.Exists(filepath.Join(n.config.Dir, datadir.MembersFile)) {
		return
	}
	n.clusterHintOnce.Do(func() {
		if err := (datadir.Members{memberID: dataDirID}).Write(n.config.Dir); err != nil {
			n.logger.Debug("failed to record in the data directory which member rejected this node", "error", err)
		}
	})
}
