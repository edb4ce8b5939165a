package peerport

import "strings"

// Introduction is what a caller says about itself and about the node that it calls. A certificate proves a node's ID, but neither its
// cluster nor its data directory. Fields are empty if the caller does not know them.
type Introduction struct {
	Cluster     string // the caller's cluster ID
	Incarnation string // of the caller's data directory
	Process     string // random name of the caller's process
	Expects     string // the incarnation by which the caller knows the called node
	Strict      bool   // no other incarnation may accept: the caller would count its vote
}

// Raft's connections have no hello, so their introduction travels in the names of two ALPN protocols that no node speaks.
const (
	markCaller      = "leasehold-caller/"      // followed by CLUSTER/INCARNATION/PROCESS
	markDirectories = "leasehold-directories/" // followed by INCARNATION/EXPECTS, or -/EXPECTS if strict
)

func (i Introduction) marks() []string {
	from := i.Incarnation
	if i.Strict {
		from = "-"
	}
	return []string{markDirectories + from + "/" + i.Expects, markCaller + i.Cluster + "/" + i.Incarnation + "/" + i.Process}
}

func introductionIn(offered []string) (i Introduction) {
	for _, protocol := range offered {
		if mark, ok := strings.CutPrefix(protocol, markDirectories); ok {
			var from string
			from, i.Expects, _ = strings.Cut(mark, "/")
			if i.Strict = from == "-"; !i.Strict {
				i.Incarnation = from
			}
		}
		if mark, ok := strings.CutPrefix(protocol, markCaller); ok {
			i.Cluster, mark, _ = strings.Cut(mark, "/")
			i.Incarnation, i.Process, _ = strings.Cut(mark, "/")
		}
	}
	return i
}
