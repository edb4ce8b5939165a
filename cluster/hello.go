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

// hello is the first frame in each direction of a connection. It names the sender, and the node that the sender
// believes to have reached.
type hello struct {
	Version     int    `json:"version"`
	ID          string `json:"id"`
	Incarnation string `json:"incarnation"`
	Cluster     string `json:"cluster,omitempty"`
	Process     string `json:"process,omitempty"`
	Peer        string `json:"peer"`
	Directory   string `json:"directory,omitempty"` // the incarnation that the sender has on record for Peer
	Address     string `json:"address,omitempty"`   // the sender's peer address
	Refusal     string `json:"refusal,omitempty"`   // only in the response: why the connection is rejected
	Wiped       bool   `json:"wiped,omitempty"`     // only in the response: the reason is trust.ErrNotIncarnation
}

const helloVersion = 1

func (h hello) introduction() peerport.Introduction {
	return peerport.Introduction{Cluster: h.Cluster, Incarnation: h.Incarnation, Process: h.Process, Expects: h.Directory}
}

func (n *Node) hello(peer string) hello {
	own := n.peers.introduce(peer)
	return hello{
		Version: helloVersion, ID: n.config.ID, Peer: peer, Address: n.config.Advertise,
		Cluster: own.Cluster, Incarnation: own.Incarnation, Process: own.Process, Directory: own.Expects,
	}
}

// identity is the response to kindIdentity. It describes the responding node, and what that node knows about the caller.
type identity struct {
	ID          string `json:"id"`
	Incarnation string `json:"incarnation"`
	Empty       bool   `json:"empty"`              // the responder's data directory belongs to no cluster
	Formed      bool   `json:"formed"`             // the responder's state machine has the members' incarnations
	Restored    bool   `json:"restored,omitempty"` // the responder is about to bootstrap a cluster from a restored state
	Known       string `json:"known"`              // the incarnation that the responder has on record for the caller, or ""

	Forming map[string]string `json:"forming,omitempty"` // the initial members' incarnations, if the responder bootstrapped the cluster

	Level     uint64            `json:"level,omitempty"` // the highest feature level that the responder supports; 0 means fsm.LevelFirst
	Version   string            `json:"version,omitempty"`
	Initial   []string          `json:"initial,omitempty"`   // sorted IDs of the responder's initial members; nil if it joins instead
	Addresses map[string]string `json:"addresses,omitempty"` // the members' peer addresses, as far as the responder knows them
}

// greeter exchanges hellos with this node's peers.
type greeter struct{ node *Node }

// Dial implements rpc.Caller, as do the two methods below.
func (g greeter) Dial(ctx context.Context, peer string) (net.Conn, error) {
	return g.node.config.Dial(ctx, peer)
}

func (g greeter) Hello(peer string) []byte { return encodeJSON(g.node.hello(peer)) }

func (g greeter) Greeted(peer string, resp []byte) error {
	var peerHello hello
	if err := json.Unmarshal(resp, &peerHello); err != nil {
		return err
	}
	switch {
	case peerHello.Wiped:
		g.node.incarnationRejected.Store(true)
		g.node.recordRejectingMember(peerHello.ID, peerHello.Incarnation)
		return fmt.Errorf("%s rejected the connection: %w", peer, errIncarnationRejected)
	case peerHello.Refusal != "":
		err := fmt.Errorf("%s rejected the connection: %s", peer, peerHello.Refusal)
		g.node.peers.Obstacle.Set(err)
		return err
	case peerHello.ID != peer:
		return fmt.Errorf("%s responded with the ID %s", peer, peerHello.ID)
	}
	if err := cmp.Or(g.node.peers.acceptCalls(peer, peerHello.introduction()), g.node.peers.DivergedFrom(peer)); err != nil {
		return err
	}
	g.node.addresses.setAdvertised(peerHello.ID, peerHello.Address)
	return nil
}

// Greet implements rpc.Handler, as does the method below.
func (g greeter) Greet(conn net.Conn, payload []byte) (peer string, resp []byte, err error) {
	var peerHello hello
	if err := json.Unmarshal(payload, &peerHello); err != nil {
		return "", nil, err
	}
	own := g.node.hello(peerHello.ID)
	var rejection error
	switch {
	case peerHello.Version != helloVersion:
		rejection = fmt.Errorf("unsupported protocol version %d", peerHello.Version)
	case provenID(conn) != "" && provenID(conn) != peerHello.ID:
		rejection = fmt.Errorf("the peer certificate names %s, not the ID that the caller sent", provenID(conn))
	case peerHello.Peer != g.node.config.ID:
		rejection = fmt.Errorf("this is node %s, not %s", g.node.config.ID, peerHello.Peer)
	default:
		rejection = g.node.peers.acceptCalls(peerHello.ID, peerHello.introduction())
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

func (g greeter) Admits(peer string) bool {
	return (!g.node.formed() || g.node.addresses.isMember(peer)) && g.node.peers.DivergedFrom(peer) == nil
}

// provenID returns the remote node's ID as authenticated by the connection, or "" if the connection is not authenticated.
func provenID(conn net.Conn) string {
	if proof, ok := conn.(interface{ PeerID() string }); ok {
		return proof.PeerID()
	}
	return ""
}

func (n *Node) identity(callerID string) identity {
	known := ""
	if n.isVoter(callerID) { // a non-voter's join may have been interrupted: it must repeat the join to get its admission index
		known = n.incarnationOf(callerID)
	}
	return identity{
		Forming:     n.bootstrapRecord.known(),
		ID:          n.config.ID,
		Incarnation: n.config.Incarnation,
		Empty:       n.raft() == nil,
		Formed:      n.formed(),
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
		panic(err) // plain structs of strings and numbers
	}
	return data
}

// bootstrapRecord has the incarnations of all initial members, which the bootstrapping member stores before it creates the cluster. After a
// crash, that member continues with the stored values instead of asking again: the other members may have started Raft by then, and it
// would wait forever for their directories to be empty.
type bootstrapRecord struct {
	mu           sync.Mutex // guards incarnations
	incarnations map[string]string
}

// known returns the incarnations, nil on a member that has not bootstrapped a cluster. They never change.
func (f *bootstrapRecord) known() map[string]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.incarnations
}

// recordRejectingMember writes a members file that lists the member which rejected or claimed this node, unless the file exists. In an
// otherwise empty directory, only this file shows a repair which cluster the node belongs to.
func (n *Node) recordRejectingMember(memberID, incarnation string) {
	if n.config.Dir == "" || incarnation == "" || durable.Exists(filepath.Join(n.config.Dir, datadir.MembersFile)) {
		return
	}
	n.recordRejectionOnce.Do(func() {
		if err := (datadir.Members{memberID: incarnation}).Write(n.config.Dir); err != nil {
			n.logger.Debug("failed to record which member rejected this directory", "error", err)
		}
	})
}
