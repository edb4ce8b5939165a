package cluster

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/cluster/internal/lineage"
	"github.com/leasehold/leasehold/cluster/internal/peerport"
)

// The rule for peers (docs/decisions/0024-whom-a-node-trusts.md): every handshake and verdict carries the cluster's ID, and only
// committed state of a node's own cluster can make it exit or stay down. This file applies it to handshakes, removed.go to verdicts.
// A rejected connection is never a verdict, so no error here wraps ErrWiped or ErrNotMember.

var (
	errOtherCluster   = errors.New("the two nodes belong to different clusters, as after a restore or the loss of a data directory")
	errOtherDirectory = errors.New("the caller expects this node to have another data directory")
	errReplaced       = errors.New("the member with this ID has another data directory")
)

// peers is what a node has learned about other nodes outside the log.
type peers struct {
	process   string                 // random name of this process
	cluster   atomic.Pointer[string] // see clusterName
	suspended condition              // why this node rejects reads and writes
	obstacle  condition              // what may explain that it has no leader
	changed   chan struct{}          // capacity 1: there is something to store

	mu       sync.Mutex              // guards what follows
	met      map[string]meeting      // by ID
	diverged map[string]string       // incarnations of the nodes whose history conflicts with this one's, by ID
	rivals   map[string]joinQuestion // the probes that have suspended this node, by ID
	claimant string                  // see noteClaim
}

// meeting is the last contact with a member's process.
type meeting struct {
	incarnation, process string
	committed            lineage.Point
	at                   time.Time
}

// clusterName returns the ID that the cluster has committed, "" if this node does not know it yet.
func (n *Node) clusterName() string {
	if name := n.peers.cluster.Load(); name != nil {
		return *name
	}
	name := lineage.Cluster(n.machine)
	n.learnCluster(name)
	return name
}

func (n *Node) learnCluster(name string) {
	if name != "" && n.peers.cluster.CompareAndSwap(nil, &name) {
		signal(n.peers.changed)
	}
}

// newClusterName derives an ID from the members' random incarnations, so that a cluster that is rolled back chooses it again.
func (n *Node) newClusterName() string {
	sum := sha256.Sum256(encodeJSON(n.roster()))
	return hex.EncodeToString(sum[:12])
}

// introduce returns what this node tells a peer in a handshake.
func (n *Node) introduce(peer string) peerport.Introduction {
	return peerport.Introduction{Cluster: n.clusterName(), Incarnation: n.config.Incarnation, Process: n.peers.process, Expects: n.incarnationOf(peer)}
}

// sameCluster reports whether a peer provably belongs to this node's cluster. While one of them lacks the ID, an incarnation serves as
// proof: of two members, the one that joined later knows the other's.
func (n *Node) sameCluster(id string, peer peerport.Introduction) bool {
	if own := n.clusterName(); own != "" && peer.Cluster != "" {
		return own == peer.Cluster
	}
	return peer.Expects == n.config.Incarnation || peer.Incarnation != "" && peer.Incarnation == n.incarnationOf(id)
}

// otherCluster reports whether a peer provably does not. Neither holds between nodes that are about to form a cluster.
func (n *Node) otherCluster(id string, peer peerport.Introduction) bool {
	return !n.sameCluster(id, peer) && (peer.Expects != "" || peer.Cluster != "" && n.clusterName() != "")
}

// acceptRaft decides on a connection for Raft. It does not check the caller's incarnation, and accepts an unknown caller while there is
// no leader: this node may have missed a join, and only that caller may be able to send it the log or to win with its vote.
func (n *Node) acceptRaft(ctx context.Context, id string, caller peerport.Introduction) error {
	switch {
	case n.otherCluster(id, caller):
		n.noteClaim(id, caller)
		return errOtherCluster
	case caller.Strict && caller.Expects != n.config.Incarnation:
		return errOtherDirectory
	case !n.addresses.member(id) && !(caller.Strict && n.leaderless()):
		return fmt.Errorf("node %s: %w", id, peerport.ErrNotMember)
	}
	return n.verifyProcess(ctx, id, caller)
}

// checkMember decides on a connection for calls, at either end.
func (n *Node) checkMember(id string, peer peerport.Introduction) error {
	switch known := n.incarnationOf(id); {
	case known != "" && known != peer.Incarnation:
		return fmt.Errorf("node %s: %w", id, errReplaced)
	case n.otherCluster(id, peer):
		return errOtherCluster
	case n.formed() && !n.addresses.member(id):
		return fmt.Errorf("node %s: %w", id, peerport.ErrNotMember)
	}
	return nil
}

// noteClaim handles a call from another cluster that has a member with this node's ID and address. If this node bootstraps alone, it
// is probably that member without its volume, and would give each Lease a second holder. So it never bootstraps after such a call. If it
// already has, it rejects requests while it is in contact with the caller. A restore replaces the former cluster on purpose.
func (n *Node) noteClaim(by string, caller peerport.Introduction) {
	switch stage := n.life.now(); {
	case stage.phase == waiting && len(n.forms()) == 1:
		n.noteRefusal(by, caller.Incarnation)
		n.peers.mu.Lock()
		defer n.peers.mu.Unlock()
		n.peers.claimant = cmp.Or(n.peers.claimant, by)
	case len(n.forming.known()) == 1 && len(n.servers()) == 1 && ClusterIDOf(n.State()).Since == 0:
		n.suspend(fmt.Errorf("this node bootstrapped its own cluster, but %s expects it to be a member of another one: "+
			"stop this node and check that its data volume is mounted, or stop %s if that cluster is no longer in use", by, by))
	}
}

// suspend makes this node reject reads and writes for some seconds, because two clusters may be serving the same clients.
func (n *Node) suspend(reason error) {
	if n.peers.suspended.err() == nil {
		n.logger.Error("rejecting requests", "reason", reason)
	}
	n.peers.suspended.set(fmt.Errorf("%w: %w", reason, ErrUnavailable), n.evidenceLasts())
}

// evidenceLasts is how long a node acts on something that a peer has said and not repeated.
func (n *Node) evidenceLasts() time.Duration { return 2 * TimingOf(n.config.ElectionTimeout).WatchFor }

// explainedBarrier is Barrier with the likely cause of a failure.
func (n *Node) explainedBarrier(ctx context.Context) error {
	err := n.Barrier(ctx)
	if err == nil || n.peers.suspended.err() != nil {
		return err
	}
	if cause := cmp.Or(n.addresses.isolation(), n.divergence(), n.peers.obstacle.err(), n.addresses.stranded()); cause != nil {
		return fmt.Errorf("%v: %w", cause, ErrUnavailable)
	}
	return err
}

// condition is an error that expires.
type condition struct{ current atomic.Pointer[expiring] }

type expiring struct {
	reason error
	until  time.Time
}

func (c *condition) set(reason error, lasts time.Duration) {
	c.current.Store(&expiring{reason, time.Now().Add(lasts)})
}

func (c *condition) err() error {
	if e := c.current.Load(); e != nil && time.Now().Before(e.until) {
		return e.reason
	}
	return nil
}
