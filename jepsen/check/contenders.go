package check

import (
	"fmt"

	"github.com/leasehold/leasehold/jepsen/history"
)

// judgeContenders checks that the callbacks of leaselock.Lead never overlap, and that their tokens rise (E2). They run in one process,
// so the order of their lines is exact.
func judgeContenders(r *reporter, tenures []history.Event) Result {
	last, running := map[string]*history.Event{}, map[string]bool{} // by Lease and by holder
	for i := range tenures {
		line := &tenures[i]
		t := line.Tenure
		if t == nil || t.Token == 0 {
			continue
		}
		if running[t.Holder] = line.Type == history.Lead; !running[t.Holder] {
			continue
		}
		if former := last[t.Key]; former != nil {
			r.result.Checked++
			proof := between(former.Time, line.Time, former.Index, line.Index).about(t.Key)
			if running[former.Tenure.Holder] {
				r.broke("E2", proof, "two leaders overlapped: the leaselock.Lead callback of %s started at %s, before the callback of %s returned", t.Holder, seconds(line.Time), former.Tenure.Holder)
			}
			if t.Token <= former.Tenure.Token {
				r.broke("E2", proof, "the fencing token did not increase: %s got token %d, and the previous holder had %d", t.Holder, t.Token, former.Tenure.Token)
			}
		}
		last[t.Key] = line
	}
	if r.result.Checked == 0 {
		r.invalid("leaselock.Lead was not checked: leadership never passed between the clients that call it")
	}
	r.result.Note = fmt.Sprintf("leadership passed %d times from one caller of leaselock.Lead to another", r.result.Checked)
	return r.done()
}
