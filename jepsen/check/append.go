package check

import "slices"

// judgeAppends judges the elements of objects in the order of revisions. Each version has the elements of the version before, followed by
// at most the one that its writer appended. So each read sees a prefix of what later reads see.
func judgeAppends(l *log) Result {
	r := l.reporter("append", "A1", "O3")
	appended := make(map[*object]bool)
	for _, op := range l.ops {
		if op.Request.Append != "" {
			appended[op.object] = true
		}
	}
	for _, e := range l.entries {
		if appended[e.object] && !e.deleted && !e.disputed {
			r.result.Checked++
			r.judgeElements(e)
		}
	}
	return r.done()
}

func (r *reporter) judgeElements(e *entry) {
	if e.writer == nil && e.prev == nil || e.mark {
		return // the object's creation is not on record, or a delete only marked it
	}
	var before, added []string
	proof := e.proof()
	if e.prev.exists() {
		before, proof = e.prev.Elements, proof.and(e.prev)
	}
	if op := r.writers[e.ID]; op != nil && op.Request.Append != "" { // also finds a write that took effect twice, which is the writer of only one entry
		added = []string{op.Request.Append}
	}
	want, got := slices.Concat(before, added), e.Elements
	for len(want) > 0 && len(got) > 0 && want[0] == got[0] {
		want, got = want[1:], got[1:]
	}
	switch {
	case added != nil && len(want) == 0 && (len(got) == 0 && slices.Contains(before, added[0]) || len(got) > 0 && got[0] == added[0]):
		r.broke("A1", proof, "a write was applied twice: element %q was appended to %s a second time in %s", added[0], e.Key, e)
	case len(want)+len(got) > 0 && e.certain(), e.keepsUID() && len(want) > len(added): // an unplaced write can only add elements
		r.broke("O3", proof, "appended elements were lost or changed: in %s, after the first %d elements, %s has %q instead of %q",
			e, len(e.Elements)-len(got), e.Key, got[:min(3, len(got))], want[:min(3, len(want))])
	}
}
