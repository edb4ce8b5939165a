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
	Directory   string `json:"directory,omitempty"` // the incarnation by which the sender knows Peer
	Address     string `json:"address,omitempty"`   // of the sender's peer port
	Refusal     string `json:"refusal,omitempty"`   // only in the answer: why the connection is refused
	Wiped       bool   `json:"wiped,omitempty"`     // only in the answer: the refusal is trust.ErrNotIncarnation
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

// identity is a node's answer to kindIdentity: what it says about itself, and about the node that asks.
type identity struct {
	ID          string `json:"id"`
	Incarnation string `json:"incarnation"`
	Empty       bool   `json:"empty"`              // its data directory belongs to no cluster
	Formed      bool   `json:"formed"`             // its machine knows the members' incarnations
	Restored    bool   `json:"restored,omitempty"` // it is to form a cluster that begins with a restored state
	Known       string `json:"known"`              // the incarnation under which it knows the asking node, "" if it does not

	Forming map[string]string `json:"forming,omitempty"` // incarnations that it saw when it bootstrapped

	Level     uint64            `json:"level,omitempty"` // the highest feature level that it knows; 0 is fsm.LevelFirst
	Version   string            `json:"version,omitempty"`
	Initial   []string          `json:"initial,omitempty"`   // sorted IDs of the members with which it would form a cluster
	Addresses map[string]string `json:"addresses,omitempty"` // of the members' peer ports, as far as it knows
}

// greeter exchanges hellos with this node's peers.
type greeter struct{ node *Node }

// Dial implements rpc.Caller, as do the two methods below.
func (g greeter) Dial(ctx context.Context, peer string) (net.Conn, error) {
	return g.node.config.Dial(ctx, peer)
}

func (g greeter) Hello(peer string) []byte { return encodeJSON(g.node.hello(peer)) }

func (g greeter) Greeted(peer string, answer []byte) error {
	var theirs hello
	if err := json.Unmarshal(answer, &theirs); err != nil {
		return err
	}
	switch {
	case theirs.Wiped:
		g.node.doubted.Store(true)
		g.node.noteRefusal(theirs.ID, theirs.Incarnation)
		return fmt.Errorf("%s rejected the connection: %w", peer, errDoubted)
	case theirs.Refusal != "":
		err := fmt.Errorf("%s rejected the connection: %s", peer, theirs.Refusal)
		g.node.peers.Obstacle.Set(err)
		return err
	case theirs.ID != peer:
		return fmt.Errorf("%s responded with the ID %s", peer, theirs.ID)
	}
	if err := cmp.Or(g.node.peers.acceptCalls(peer, theirs.introduction()), g.node.peers.DivergedFrom(peer)); err != nil {
		return err
	}
	g.node.addresses.show(theirs.ID, theirs.Address)
	return nil
}

// Greet implements rpc.Handler, as does the method below.
func (g greeter) Greet(conn net.Conn, question []byte) (peer string, answer []byte, err error) {
	var theirs hello
	if err := json.Unmarshal(question, &theirs); err != nil {
		return "", nil, err
	}
	own := g.node.hello(theirs.ID)
	var refusal error
	switch {
	case theirs.Version != helloVersion:
		refusal = fmt.Errorf("unsupported protocol version %d", theirs.Version)
	case named(conn) != "" && named(conn) != theirs.ID:
		refusal = fmt.Errorf("the certificate names %s", named(conn))
	case theirs.Peer != g.node.config.ID:
		refusal = fmt.Errorf("this is node %s, not %s", g.node.config.ID, theirs.Peer)
	default:
		refusal = g.node.peers.acceptCalls(theirs.ID, theirs.introduction())
		if refusal == nil {
			refusal = g.node.prober.verifyProcess(theirs.ID, theirs.introduction())
		}
	}
	if refusal != nil {
		own.Refusal, own.Wiped = refusal.Error(), errors.Is(refusal, trust.ErrNotIncarnation)
	} else {
		g.node.addresses.show(theirs.ID, theirs.Address)
	}
	return theirs.ID, encodeJSON(own), refusal
}

func (g greeter) Admits(peer string) bool {
	return (!g.node.formed() || g.node.addresses.member(peer)) && g.node.peers.DivergedFrom(peer) == nil
}

// named returns the ID that the connection itself proves for its other end, "" if it proves none.
func named(conn net.Conn) string {
	if proof, ok := conn.(interface{ PeerID() string }); ok {
		return proof.PeerID()
	}
	return ""
}

func (n *Node) identity(asking string) identity {
	known := ""
	if n.votes(asking) { // otherwise its join was cut off, and only a join tells it the index of its admission
		known = n.incarnationOf(asking)
	}
	return identity{
		Forming:     n.forming.known(),
		ID:          n.config.ID,
		Incarnation: n.config.Incarnation,
		Empty:       n.core() == nil,
		Formed:      n.formed(),
		Restored:    n.life.now().phase == restoring,
		Known:       known,
		Level:       fsm.LevelNewest,
		Version:     n.config.Version,
		Initial:     n.forms(),
		Addresses:   n.addresses.known(),
	}
}

// forms returns the sorted IDs of the members with which this node would form a cluster, nil if it joins one instead.
func (n *Node) forms() []string {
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

// forming is what the bootstrapping member knows before the cluster does: the incarnation of every initial member's
// data directory. It is stored before the cluster exists. After a crash in between, the member goes on with the stored
// incarnations and does not ask again: the other members may have joined already, and it would wait for ever for their
// directories to be empty.
type forming struct {
	mu           sync.Mutex // guards incarnations
	incarnations map[string]string
}

// known returns the incarnations, nil on a member that has not bootstrapped a cluster. They never change.
func (f *forming) known() map[string]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.incarnations
}

// noteRefusal writes a roster with the member that has refused this node because its directory was wiped. Nothing else in the directory
// tells which cluster knows this node's ID.
func (n *Node) noteRefusal(by, incarnation string) {
	if n.config.Dir == "" || incarnation == "" || durable.Exists(filepath.Join(n.config.Dir, datadir.MembersFile)) {
		return
	}
	n.refusal.Do(func() {
		if err := (datadir.Members{by: incarnation}).Write(n.config.Dir); err != nil {
			n.logger.Debug("failed to record which member rejected this directory", "error", err)
		}
	})
}
