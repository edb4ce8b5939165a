package peerport

import (
	"errors"
	"slices"
	"strings"
)

// markDirectories begins the name of an ALPN protocol that no node speaks. A node that opens a connection for Raft offers it in the
// handshake, beside Raft's own protocol. The rest of the name is the calling node's incarnation and, after a slash, the incarnation by
// which the caller knows the called node. v0.1.0 does not offer such a protocol, and ignores it.
//
// The protocol is needed because a certificate proves a node's ID, but not its cluster. After a restore or a recovery, nodes of the
// former cluster may come back with valid certificates, and find the new cluster's nodes at the addresses that they know. Raft does not
// check that. The former leader's term is likely to be the higher one, and its log would replace that of the new cluster. Calls between
// nodes carry the same incarnations in their hello.
const markDirectories = "leasehold-directories/"

var errMistaken = errors.New("it looks for this node with another data directory: it is of another cluster with the same peer authority, such as the one from before a restore, or that directory was lost or replaced")

// mark returns the protocol name that this node offers to member id. If only one incarnation of that member may answer, the mark
// names a caller that no node knows. Mistaken then refuses for any other incarnation, in every version but v0.1.0.
func (p *Port) mark(id, only string) string {
	if only != "" {
		return markDirectories + "-/" + only
	}
	return markDirectories + p.config.Incarnation + "/" + p.config.IncarnationOf(id)
}

// recognize returns errMistaken if the protocols that member id has offered show that it belongs to another cluster.
func (p *Port) recognize(id string, offered []string) error {
	for _, protocol := range offered {
		if mark, ok := strings.CutPrefix(protocol, markDirectories); ok {
			from, to, _ := strings.Cut(mark, "/")
			return Mistaken(from, to, p.config.Incarnation, p.config.IncarnationOf(id))
		}
	}
	return nil
}

// mayHaveJoined reports whether a caller that this node does not know may have joined while it was away: this node has no leader, and
// the caller names its incarnation. Only such a caller may be able to send it the log, or to win with its vote.
func (p *Port) mayHaveJoined(offered []string) bool {
	return p.config.Leaderless != nil && p.config.Leaderless() && slices.Contains(offered, p.mark("", p.config.Incarnation))
}

// Mistaken returns errMistaken if a caller belongs to another cluster. from is the caller's incarnation, and to the one by which it knows
// this node. own is this node's incarnation, and known the one by which this node knows the caller.
//
// The caller is mistaken if it expects another directory here and this node does not know the caller's. If this node does know the
// caller's, the caller may have been away while this node was replaced, and must be able to learn of that. Of two members of one cluster,
// the one that was recorded later knows the other.
func Mistaken(from, to, own, known string) error {
	if to != "" && to != own && from != known {
		return errMistaken
	}
	return nil
}
