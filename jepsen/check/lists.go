package check

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/jepsen/history"
)

// judgeLists judges that each list equals the state at its revision. It takes the lists in the order of their revisions and counts the
// objects of each namespace and group on the way, so the cost of a correct list is proportional to its items.
func judgeLists(l *log) Result {
	r := l.reporter("list", "L1", "L2", "L3", "L4", "L5", "V4", "D1", "D2", "W11")
	sizes := make(map[scope]int)
	count := func(e *entry, n int) {
		if !e.exists() {
			return
		}
		for _, group := range slices.Compact([]string{"", e.Group}) {
			sizes[scope{"", group}] += n
			sizes[scope{namespaceOf(e.Key), group}] += n
		}
	}
	uncounted := l.entries
	for _, pages := range r.joinPages() {
		for ; len(uncounted) > 0 && uncounted[0].Revision <= pages[0].Answer.Revision; uncounted = uncounted[1:] {
			count(uncounted[0].prev, -1)
			count(uncounted[0], 1)
		}
		if pages[0].Request.Page == 0 { // otherwise the first page has no answer, and the revision of the whole list is unknown
			r.judgeListRevision(pages[0])
			r.judgeList(pages, sizes)
		}
	}
	if !l.options.Peer {
		r.judgeMonotonic()
	}
	return r.done()
}

// joinPages returns the answered pages of each list, sorted by the list's revision. It judges the pages that got 410.
func (r *reporter) joinPages() (lists [][]*operation) {
	byListing := make(map[string]int) // index in lists
	for _, op := range r.ops {
		i, continued := byListing[op.Request.Listing]
		switch {
		case op.F == history.List && op.Refusal() == 410:
			revision := op.Request.RevisionNumber()
			if continued && op.Request.Page > 0 {
				revision = lists[i][0].Answer.Revision
			}
			r.judgeExpired(listGuarantee(op), op.proof(), op.String(), op.Node, revision)
		case !op.Listed() || op.Answer.Revision == 0:
		case continued && op.Request.Listing != "":
			lists[i] = append(lists[i], op)
		default:
			byListing[op.Request.Listing] = len(lists)
			lists = append(lists, []*operation{op})
		}
	}
	slices.SortStableFunc(lists, func(a, b []*operation) int { return cmp.Compare(a[0].Answer.Revision, b[0].Answer.Revision) })
	return lists
}

// judgeListRevision judges the revision of a list against the one that its request asked for.
func (r *reporter) judgeListRevision(op *operation) {
	switch asked, got := op.Request.RevisionNumber(), op.Answer.Revision; {
	case op.Request.Match == "Exact" && differ(asked, got):
		r.broke("L4", op.proof(), "wrong list revision: %s requested exactly revision %d but got revision %d", op, asked, got)
	case got < asked:
		r.broke("L3", op.proof(), "stale list: %s requested revision %d or newer, but got revision %d", op, asked, got)
	}
}

// judgeList judges the items of all pages of a list. sizes are the numbers of objects at its revision.
func (r *reporter) judgeList(pages []*operation, sizes map[scope]int) {
	first, last := pages[0], pages[len(pages)-1]
	r.result.Checked += len(pages)
	r.tested(listGuarantee(first))
	r.testedIf(len(pages) > 1, "L5")
	r.testedIf(r.final(first), "D1", "D2", "W11")
	s, revision := scopeOf(first.Request), first.Answer.Revision
	shown, lastKey, correct := make(map[string]bool, len(first.Answer.Items)), "", true
	for _, op := range pages {
		if op.Answer.Revision != revision {
			r.broke("L5", between(first.Invoked, op.Returned, op.Index, first.Index),
				"inconsistent list pages: continuation page %d of %s is at revision %d, but the first page (from %s) is at revision %d", op.Request.Page, op, op.Answer.Revision, first.Node, revision)
			return
		}
		if limit := op.Request.Limit; limit > 0 && len(op.Answer.Items) > limit {
			r.broke("L5", op.proof(), "list limit exceeded: %s requested at most %d items per page but got %d", op, limit, len(op.Answer.Items))
		}
		for _, item := range op.Answer.Items {
			if !r.options.own(item.Key) {
				continue
			}
			if item.Key <= lastKey {
				guarantee := listGuarantee(op)
				if first.Request.Listing != "" {
					guarantee = "L5"
				}
				r.broke(guarantee, op.proof().about(item.Key), "list items are duplicated or not sorted by key: %s returned %s after %s", op, item.Key, lastKey)
				return
			}
			shown[item.Key], lastKey = true, item.Key
			correct = r.judgeItem(op, s, item) && correct
		}
	}
	if size, counted := sizes[s]; !correct || counted && size == len(shown) {
		return
	}
	if e := r.firstMissing(s, revision, last.Returned, shown); e != nil && (!last.Answer.More || e.Key < lastKey) {
		proof := between(first.Invoked, last.Returned, last.Index, e.line).about(e.Key)
		r.missed(first, e, listGuarantee(last), proof, "missing list item: %s returned a list at revision %d without %s, which had existed since %s", last, revision, e.Key, e)
	}
}

// judgeItem judges one item of a list against the state at the list's revision, and reports whether it is correct.
func (r *reporter) judgeItem(op *operation, s scope, item history.Version) bool {
	o := r.objects[item.Key]
	if o == nil {
		return true // buildLog has reported that its revision is a change of another object
	}
	var wrong string
	var missed *entry
	switch current := o.at(op.Answer.Revision); {
	case item.Revision > op.Answer.Revision:
		wrong = "which is newer than the list"
	case current != nil && current.Revision > item.Revision:
		wrong, missed = fmt.Sprintf("which had been replaced by %s", current), current
	case !s.contains(item.Key):
		wrong = fmt.Sprintf("which is outside the requested namespace or name %q", s.key)
	case s.group != "" && item.Group != s.group:
		wrong = fmt.Sprintf("whose group label is %q, but the selector requires %q", item.Group, s.group)
	default:
		return true
	}
	r.missed(op, missed, listGuarantee(op), op.proof().and(missed).about(item.Key), "wrong list item: %s returned a list at revision %d that contains %s at revision %d, %s", op, op.Answer.Revision, item.Key, item.Revision, wrong)
	return false
}

// judgeMonotonic judges that a node's answers from its own state never go back to an older revision while its process lives (V4).
func (r *reporter) judgeMonotonic() {
	byCall := slices.DeleteFunc(slices.Clone(r.ops), func(op *operation) bool {
		return !op.Listed() || op.Answer.Revision == 0 || op.Request.Page > 0 || op.Request.Match == "Exact"
	})
	byReturn := slices.SortedStableFunc(slices.Values(byCall), func(a, b *operation) int { return cmp.Compare(a.Returned, b.Returned) })
	newest := make(map[string]*operation) // by node
	for _, op := range byCall {
		for ; len(byReturn) > 0 && byReturn[0].Returned < op.Invoked; byReturn = byReturn[1:] {
			if done := byReturn[0]; newest[done.Node] == nil || done.Answer.Revision > newest[done.Node].Answer.Revision {
				newest[done.Node] = done
			}
		}
		before := newest[op.Node]
		if op.Request.Revision == "" || before == nil {
			continue
		}
		r.tested("V4")
		guarantee := "V4"
		if op.Request.Revision == "0" {
			guarantee = "L2"
		}
		switch {
		case before.Answer.Revision <= op.Answer.Revision:
		case r.restarted(op.Node, before.Invoked, op.Returned):
			delete(newest, op.Node)
		default:
			r.broke(guarantee, between(before.Invoked, op.Returned, op.Index, before.Index),
				"a node's revision decreased: %s returned revision %d, after the same node had returned revision %d at %s", op, op.Answer.Revision, before.Answer.Revision, seconds(before.Returned))
		}
	}
}

// restarted reports whether a node may have restarted between two times.
func (l *log) restarted(node string, from, to int64) bool {
	return slices.ContainsFunc(l.faults.of(node, from, to), mayEndProcess) ||
		slices.ContainsFunc(l.options.Ended, func(e End) bool { return e.Node == node && from <= e.At && e.At <= to })
}

// mayEndProcess reports whether a fault may end the processes of its nodes. If one ends during another fault, Options.Ended lists it.
func mayEndProcess(w *history.Window) bool {
	return !slices.Contains([]string{"partition", "packet", "pause"}, w.Family) &&
		!slices.Contains([]string{"slow-disk", "clock-jump", "clock-strobe", "transfer", "overload"}, w.Kind)
}

// listGuarantee returns the guarantee that applies to a list.
func listGuarantee(op *operation) string {
	switch {
	case op.Request.Listing != "" && op.Request.Page > 0:
		return "L5"
	case op.Request.Revision == "":
		return "L1"
	case op.Request.Revision == "0":
		return "L2"
	case op.Request.Match == "Exact":
		return "L4"
	}
	return "L3"
}
