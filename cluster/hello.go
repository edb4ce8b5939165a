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

	"github.com/leasehold/leasehold/cluster/internal/datadir"
	"github.com/leasehold/leasehold/cluster/internal/peerport"
	"github.com/leasehold/leasehold/cluster/internal/trust"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/durable"
)

// hello is the first frame in each direction of an RPC connection. It identifies the sender, and the node that the sender expects at the
// other end.
type hello struct {
	Version     int    `json:"version"`
	ID          string `json:"id"`
	Incarnation string `json:"incarnation"`
	Cluster     string `json:"cluster,omitempty"`
	Process     string `json:"process,omitempty"`   // random ID of the sender's process
	Peer        string `json:"peer"`                // the node ID that the sender expects the receiver to have
	Directory   string `json:"directory,omitempty"` // the data directory ID that the sender expects the receiver to have
	Address     string `json:"address,omitempty"`   // the sender's peer address
	Refusal     string `json:"refusal,omitempty"`   // only in the response: why the connection is rejected
	Wiped       bool   `json:"wiped,omitempty"`     // only in the response: the caller is rejected because its ID is registered with another data directory
}

const helloVersion = 1

func (h hello) introduction() peerport.Introduction {
	return peerport.Introduction{Cluster: h.Cluster, Incarnation: h.Incarnation, Process: h.Process, Expects: h.Directory}
}

func (n *Node) hello(peer string) hello {
	own := n.peers.introductionFor(peer)
	return hello{
		Version: helloVersion, ID: n.config.ID, Peer: peer, Address: n.config.Advertise,
		Cluster: own.Cluster, Incarnation: own.Incarnation, Process: own.Process, Directory: own.Expects,
	}
}

// identity is the response to the kindIdentity RPC. It describes the responding node, and what that node knows about the caller.
type identity struct {
	ID          string `json:"id"`
	Incarnation string `json:"incarnation"`
	Empty       bool   `json:"empty"`              // the responder's data directory belongs to no cluster
	Formed      bool   `json:"formed"`             // the responder's state machine lists the responder as a member
	Restored    bool   `json:"restored,omitempty"` // the responder is about to bootstrap a cluster from a restored state
	Known       string `json:"known"`              // the data directory ID that the responder has on record for the caller; empty unless the caller is a voter

	Forming map[string]string `json:"forming,omitempty"` // if the responder bootstrapped the cluster, the initial members' data directory IDs by node ID

	Level     uint64            `json:"level,omitempty"` // the highest feature level that the responder supports; 0 means fsm.LevelFirst
	Version   string            `json:"version,omitempty"`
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
		g.node.recordRejectingMember(peerHello.ID, peerHello.Incarnation)
		return fmt.Errorf("%s rejected the connection: %w", peer, errIncarnationRejected)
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
	if n.isVoter(callerID) { // a non-voter is told no data directory ID, so it sends its join request again, which completes an interrupted join
		known = n.incarnationOf(callerID)
	}
	return identity{
		Forming:     n.bootstrapRecord.known(),
		ID:          n.config.ID,
		Incarnation: n.config.Incarnation,
		Empty:       n.raft() == nil,
		Formed:      n.isRecordedMember(),
		Restored:    n.lifecycle.load().phase == restoring,
		Known:       known,
		Level:       fsm.LevelNewest,
		Version:     n.config.Version,
		Initial:     n.idsToBootstrap(),
		Addresses:   n.addresses.known(),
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

// bootstrapRecord has the data directory IDs (incarnations) of all initial members. The bootstrapping member persists them before it creates the cluster, and
// reuses them after a crash, because it can collect them from the other members only while none of those has started Raft.
type bootstrapRecord struct {
	mu           sync.Mutex // guards incarnations
	incarnations map[string]string
}

// known returns the data directory IDs by member ID, or nil if this node has not bootstrapped a cluster. The map never changes.
func (f *bootstrapRecord) known() map[string]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.incarnations
}

// recordRejectingMember records a member whose cluster expects this node to have a different data directory. It writes datadir.MembersFile, unless that file
// exists. If the data directory is otherwise empty, `leasehold repair` needs the file to identify this node's cluster.
func (n *Node) recordRejectingMember(memberID, incarnation string) {
	if n.config.Dir == "" || incarnation == "" || durable.Exists(filepath.Join(n.config.Dir, datadir.MembersFile)) {
		return
	}
	n.recordRejectionOnce.Do(func() {
		if err := (datadir.Members{memberID: incarnation}).Write(n.config.Dir); err != nil {
			n.logger.Debug("failed to record in the data directory which member rejected this node", "error", err)
		}
	})
}
