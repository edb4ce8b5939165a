package trust

import "slices"

// Generation places a cluster in a series of restores and recoveries.
type Generation struct {
	Cluster  string   // its cluster ID; "" until it has formed
	Since    uint64   // the revision at which it began with another cluster's state; 0 if it began empty, or has not begun
	Replaces []string // IDs of the clusters that it was created to replace, the latest first
	Started  int64    // its first start in Unix microseconds, if it began after checking for other clusters; otherwise 0
	BackupID string   // by which a backup of a version up to v0.4.0 names it; a node knows only its own
}

// Unidentified stands in Generation.Replaces for a cluster whose ID is unknown. It may be any cluster that another generation replaces.
const Unidentified = "?"

// maxReplaces bounds Generation.Replaces, which travels in every probe.
const maxReplaces = 32

// Ancestry returns the Replaces of a cluster that replaces all of these.
func Ancestry(replaced ...Generation) (ids []string) {
	var all []string
	for _, g := range replaced {
		all = append(all, g.Cluster)
	}
	for _, g := range replaced {
		all = append(all, g.Replaces...)
	}
	for _, id := range all {
		if id != "" && !slices.Contains(ids, id) && len(ids) < maxReplaces {
			ids = append(ids, id)
		}
	}
	return ids
}

// Succeeds reports whether g has taken the place of other: it names other, or it is the sibling that started later, and so
// has the higher fencing tokens.
func (g Generation) Succeeds(other Generation) bool {
	return g.Cluster != "" && (g.names(other) || g.sibling(other) && other.Started != 0 && g.Started > other.Started)
}

// Supplants reports whether g takes the place of other if it serves at the address of one of other's members. Unlike Succeeds, it needs no common
// ancestor, because a backup may name no cluster or the wrong one, and clients reach both clusters at the same addresses.
func (g Generation) Supplants(other Generation) bool {
	return g.Cluster != "" && g.Cluster != other.Cluster && g.Started > other.Started && !other.names(g)
}

func (g Generation) names(other Generation) bool {
	return slices.Contains(g.Replaces, other.Cluster) || slices.Contains(g.Replaces, other.BackupID)
}

// sibling reports whether two clusters may replace the same one, but not each other.
func (g Generation) sibling(other Generation) bool {
	if g.Cluster != "" && g.Cluster == other.Cluster || g.names(other) || other.names(g) {
		return false
	}
	return slices.ContainsFunc(g.Replaces, other.mayReplace) || slices.ContainsFunc(other.Replaces, g.mayReplace)
}

func (g Generation) mayReplace(id string) bool {
	return slices.Contains(g.Replaces, id) || slices.Contains(g.Replaces, Unidentified)
}

// Activity is what a node reports about the service of its cluster. All times are in Unix microseconds.
type Activity struct {
	HasLeader bool
	Appended  int64 // when a leader created the last entry of the node's log; 0 if unknown
}

// ServedSince reports whether the cluster may have acknowledged a write after a time, which is 0 if it is unknown.
func (a Activity) ServedSince(from int64) bool { return a.HasLeader || from != 0 && a.Appended > from }

// ServedOnlyBetween reports whether the cluster has served after one time, but not after another.
func (a Activity) ServedOnlyBetween(from, to int64) bool {
	return from != 0 && a.Appended > from && a.Appended < to
}

// Evidence is the strength of the evidence that a restored or recovered cluster is the real replacement of its source, and not a test copy.
type Evidence int

const (
	NoEvidence     Evidence = iota // no evidence: the cluster runs at a different address, or was forced to start on a host without data
	WeakEvidence                   // weak evidence: the cluster was restored on a host without data, and found no working cluster
	StrongEvidence                 // strong evidence: a member runs at the peer address that the old data records for the restored node
)

// Claims reports whether g must treat the node at a former member's address as that member without its volume (see Claim). It never
// claims a cluster that it replaces: that one may be production, and must find its successor by itself.
func (g Generation) Claims(other Generation, evidence Evidence) bool {
	switch {
	case evidence == NoEvidence, other.Since != 0, len(other.Replaces) > 0:
		return false
	case other.Cluster == "":
		return true
	}
	return other.Cluster != g.Cluster && !g.names(other) && (evidence == StrongEvidence || !g.mayReplace(other.Cluster))
}

// Precedence says whether a restored node may start a cluster alone. If the operator has restored on several hosts, only one may. None
// may if the old cluster has come back since the command: it would lose the writes that it has acknowledged meanwhile.
type Precedence int

const (
	Proceed Precedence = iota
	Wait               // the other node will yield or begin: ask again
	Yield
)

// Precedence decides for node id, which is about to begin g. Each node responds to probes before it sends any, so at least one of two
// sees the other. revived says that the other node has a leader or newer data, which the operator has not chosen to override.
func (g Generation) Precedence(id, otherID string, other Generation, revived bool) Precedence {
	switch {
	case revived:
		return Yield
	case !g.sibling(other):
		return Proceed
	case other.Since == 0 && id < otherID:
		return Wait
	}
	return Yield
}
