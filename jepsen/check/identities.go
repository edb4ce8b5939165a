package check

import (
	"fmt"

	"github.com/leasehold/leasehold/jepsen/history"
)

// judgeIdentities judges that each living node publishes itself (I1). It compares the first census, taken after all faults were healed,
// with the last one. The last one must have one Lease that was renewed since for each living node, and others only for nodes that stayed
// down.
func judgeIdentities(l *log) Result {
	r := l.reporter("identities", "I1")
	var all []*history.Event
	for i := range l.h.Censuses {
		if e := &l.h.Censuses[i]; e.Census != nil {
			all = append(all, e)
		}
	}
	if len(all) < 2 {
		return r.done()
	}
	healed, last := all[0], all[len(all)-1]
	proof := between(healed.Time, last.Time, last.Index, healed.Index)
	renewed, others := 0, 0
	holders := make(map[string]string)
	for _, lease := range last.Census.Leases {
		r.result.Checked++
		if lease.Revision > healed.Census.Revision {
			renewed++
		} else {
			others++
		}
		if other, twice := holders[lease.Holder]; twice {
			r.broke("I1", proof, "duplicate server identity Leases: one node process holds both %s and %s", other, lease.Name)
		}
		holders[lease.Holder] = lease.Name
	}
	if living := len(l.faults.nodes); renewed != living || others > l.options.Down {
		r.broke("I1", proof, "each of the %d running nodes%s should renew exactly one server identity Lease, but there are %d such Leases, of which %d were renewed within %.0f s",
			living, down(l.options.Down), len(last.Census.Leases), renewed, float64(last.Time-healed.Time)/1e9)
	}
	r.result.Note = fmt.Sprintf("%d server identity Leases found", len(last.Census.Leases))
	return r.done()
}

func down(n int) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(" (%d more are down)", n)
}
