package check

import (
	"slices"
	"strconv"

	"github.com/leasehold/leasehold/jepsen/history"
)

// logPosition is a log index in one epoch: each cluster that is restored from a backup has its own log.
type logPosition struct{ epoch, index uint64 }

// judgeHashes judges that replicas do not differ (D4): each log index has one hash, on all nodes and at all times, and at the end all nodes
// have the same revision and hash.
func judgeHashes(l *log) Result {
	r := l.reporter("hash", "D4")
	first := make(map[logPosition]*history.Event)
	var final []*history.Event
	reported := make(map[logPosition]bool)
	for i := range l.h.Samples {
		e := &l.h.Samples[i]
		s := e.Sample
		if s == nil {
			continue
		}
		if s.Final {
			// A node may be sampled again until it has caught up. Its last sample counts.
			final = slices.DeleteFunc(final, func(o *history.Event) bool { return o.Node == e.Node })
			final = append(final, e)
		}
		if s.Hash == "" {
			continue
		}
		at := logPosition{s.Epoch, s.HashIndex}
		other, known := first[at]
		if !known {
			first[at] = e
			continue
		}
		if other.Node != e.Node {
			r.result.Checked++
		}
		if other.Sample.Hash != s.Hash && !reported[at] {
			reported[at] = true
			r.broke("D4", between(other.Time, e.Time, e.Index, other.Index),
				"replicas differ: at log index %d, %s has state hash %s but %s has %s", s.HashIndex, e.Node, s.Hash, other.Node, other.Sample.Hash)
		}
	}
	for i, e := range final {
		proof := instant(e.Time, e.Index, final[0].Index)
		a, s := final[0].Sample, e.Sample
		switch {
		case s.Error != "":
			r.broke("D5", proof, "%s did not respond after all faults were healed: %s", e.Node, s.Error)
		case a.Error != "" || i == 0:
		case s.Epoch != a.Epoch:
			r.broke("D4", proof, "replicas differ after all faults were healed: %s and %s ended up in different clusters, the original and the one restored from a backup", e.Node, final[0].Node)
		case s.Revision != a.Revision:
			r.broke("D4", proof, "replicas did not converge after all faults were healed: %s is at revision %d but %s is at %d", e.Node, s.Revision, final[0].Node, a.Revision)
		case s.Hash != a.Hash && s.HashIndex == a.HashIndex && s.Hash != "" && a.Hash != "" && !reported[logPosition{s.Epoch, s.HashIndex}]:
			r.broke("D4", proof, "replicas differ after all faults were healed: at revision %d, %s has state hash %s but %s has %s", s.Revision, e.Node, s.Hash, final[0].Node, a.Hash)
		}
	}
	r.result.Note = strconv.Itoa(r.result.Checked) + " comparisons of state hashes between nodes"
	return r.done()
}
