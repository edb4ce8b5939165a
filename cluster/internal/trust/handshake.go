package trust

import (
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/cluster/internal/peerport"
)

// Reasons to reject a connection. None of them is a verdict that makes the rejected node exit.
var (
	ErrOtherCluster   = errors.New("the two nodes belong to different clusters, as after a restore or the loss of a data directory")
	ErrOtherDirectory = errors.New("this node's data directory may have been wiped or replaced: the connecting peer has a different data directory on record for this node")
	ErrNotIncarnation = errors.New("the cluster has a different data directory on record for this node ID, so the node's directory may have been wiped or replaced")
)

// Handshake is what this node and the peer with an ID say about themselves and about each other.
type Handshake struct {
	ID        string
	Own, Peer peerport.Introduction
}

// Affiliation is the cluster to which a peer provably belongs.
type Affiliation int

const (
	Unproven Affiliation = iota // as between nodes that are about to form a cluster
	SameCluster
	OtherCluster
)

// Affiliation compares the cluster IDs. While a node lacks one, an incarnation serves as proof: of two members, the one that joined later
// knows the other's.
func (h Handshake) Affiliation() Affiliation {
	switch bothKnown := h.Own.Cluster != "" && h.Peer.Cluster != ""; {
	case bothKnown && h.Own.Cluster == h.Peer.Cluster:
		return SameCluster
	case bothKnown:
		return OtherCluster
	case h.Peer.Expects == h.Own.Incarnation, h.Peer.Incarnation != "" && h.Peer.Incarnation == h.Own.Expects:
		return SameCluster
	case h.Peer.Expects != "":
		return OtherCluster
	}
	return Unproven
}

// AcceptRaft decides on an incoming connection for Raft. It does not check the caller's incarnation.
//
// mayHaveMissedJoin means that this node is catching up after its own join, has no leader, or does not know its leader as a member. It then accepts
// any caller that names this node's incarnation, because an unknown node may have to send it the log, or may need its vote.
func (h Handshake) AcceptRaft(member, mayHaveMissedJoin bool) error {
	switch {
	case h.Affiliation() == OtherCluster:
		return ErrOtherCluster
	case h.Peer.Strict && h.Peer.Expects != h.Own.Incarnation:
		return ErrOtherDirectory
	case !member && !(h.Peer.Strict && mayHaveMissedJoin):
		return fmt.Errorf("node %s: %w", h.ID, peerport.ErrNotMember)
	}
	return nil
}

// AcceptCalls decides on a connection for calls, at either end.
func (h Handshake) AcceptCalls(mayBeMember bool) error {
	switch {
	case h.Own.Expects != "" && h.Own.Expects != h.Peer.Incarnation:
		return fmt.Errorf("node %s: %w", h.ID, ErrNotIncarnation)
	case h.Affiliation() == OtherCluster:
		return ErrOtherCluster
	case !mayBeMember:
		return fmt.Errorf("node %s: %w", h.ID, peerport.ErrNotMember)
	}
	return nil
}

// Caller is what a probe at a member's address says about a new process that calls in its name.
type Caller int

const (
	Confirmed   Caller = iota // the same process responds there
	Unreachable               // its data directory does not respond there; it is accepted, because the member may have moved
	Clone                     // another process runs there with the same data directory
)

// Identify compares the calling process with the one that has responded, if any was found.
func Identify(calling, responding string, found bool) Caller {
	switch {
	case !found:
		return Unreachable
	case responding != calling:
		return Clone
	}
	return Confirmed
}

// Claim describes a node that another cluster calls as its member. If the node bootstraps alone, it is probably that member without
// its volume, and would give each Lease a second holder.
type Claim struct {
	WillForm int  // members of the cluster that it waits to form from an empty directory; 0 if none
	Formed   int  // members with which it has bootstrapped its cluster; 0 if it has not
	Members  int  // of its cluster now
	Restored bool // its cluster began with another one's state, and so exists on purpose
}

// Reaction is what a node does about a Claim.
type Reaction int

const (
	Ignore         Reaction = iota
	NeverBootstrap          // in this data directory
	Suspend                 // reject requests while in contact with the caller
)

// Reaction returns what the node must do.
func (c Claim) Reaction() Reaction {
	switch {
	case c.WillForm == 1:
		return NeverBootstrap
	case c.Formed == 1 && c.Members == 1 && !c.Restored:
		return Suspend
	}
	return Ignore
}
