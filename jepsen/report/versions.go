package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/jepsen/history"
)

// keyHistory is the known history of one object.
type keyHistory struct {
	Key    string
	Rows   []keyRow
	Before int // rows left out
	After  int
}

// keyRow is a version, or a write with an unknown outcome.
type keyRow struct {
	Revision  uint64 // 0 if unknown
	What      string
	Client    string
	Node      string
	Called    int64
	Answered  int64
	Line      int64
	Content   phrase
	Seen      int // reads, lists and watches that showed it
	Concerned bool
	id        string // of the write
}

const (
	mostKeys = 4
	mostRows = 40
)

// historyOf returns the rows of an object that are near the lines which a finding concerns.
func historyOf(h *history.History, key string, concerned map[int64]bool) keyHistory {
	seen := sightings(h, key, concerned)
	var rows, unplaced []keyRow // with a revision, and without
	for i := range h.Operations {
		op := &h.Operations[i]
		r := op.Request
		if !history.Writes(op.F) || op.Outcome == history.Fail {
			continue
		}
		v := &history.Version{Holder: r.Holder, Transitions: r.Transitions, Group: r.Group, Elements: strings.Fields(r.Append)}
		if op.Outcome == history.OK && op.Answer != nil && op.Answer.Version != nil {
			v = op.Answer.Version
		}
		if r.Key != key && v.Key != key {
			continue
		}
		row := keyRow{Revision: v.Revision, What: strings.TrimSpace(op.F + " " + r.ID), Client: op.Process, Node: op.Node,
			Called: op.Invoked, Answered: op.Returned, Line: op.Index, Content: content(v), id: r.ID,
			Seen: seen[v.Revision].Seen, Concerned: concerned[op.Index] || seen[v.Revision].Concerned}
		delete(seen, v.Revision)
		if v.Revision == 0 {
			unplaced = append(unplaced, row)
		} else {
			rows = append(rows, row) // if two writes claim one revision, both are shown
		}
	}
	rows = slices.AppendSeq(rows, maps.Values(seen))
	slices.SortStableFunc(rows, func(a, b keyRow) int { return cmp.Compare(a.Revision, b.Revision) })
	for _, row := range unplaced { // each goes before the first write that was called later
		if row.id != "" && slices.ContainsFunc(rows, func(r keyRow) bool { return r.Line == 0 && r.id == row.id }) {
			row.What += " (not acknowledged, but a client saw its result)"
		}
		i := slices.IndexFunc(rows, func(r keyRow) bool { return r.Line != 0 && r.Called > row.Called })
		if i < 0 {
			i = len(rows)
		}
		rows = slices.Insert(rows, i, row)
	}
	first, last := slices.IndexFunc(rows, func(r keyRow) bool { return r.Concerned }), len(rows)-1
	for last > 0 && !rows[last].Concerned {
		last--
	}
	from := max(0, min((first+last)/2-mostRows/2, len(rows)-mostRows))
	to := min(len(rows), from+mostRows)
	return keyHistory{key, rows[from:to], from, len(rows) - to}
}

// sightings returns the versions of an object that reads, lists and watches showed, by revision.
func sightings(h *history.History, key string, concerned map[int64]bool) map[uint64]keyRow {
	rows := make(map[uint64]keyRow)
	see := func(v *history.Version, deleted, concerned bool) {
		if v == nil || v.Key != key || v.Revision == 0 {
			return
		}
		row := keyRow{Revision: v.Revision, What: "deletion", Called: history.Never, Answered: history.Never,
			Seen: rows[v.Revision].Seen + 1, Concerned: concerned || rows[v.Revision].Concerned}
		if !deleted {
			row.What, row.Content, row.id = "written by "+cmp.Or(v.ID, "another program"), content(v), v.ID
		}
		rows[v.Revision] = row
	}
	for i := range h.Operations {
		if op := &h.Operations[i]; !history.Writes(op.F) && op.Answer != nil {
			see(op.Answer.Version, false, false)
			for j := range op.Answer.Items {
				see(&op.Answer.Items[j], false, false)
			}
		}
	}
	for _, s := range h.Streams {
		for _, c := range s.Changes {
			see(c.Version, c.Type == "DELETED", concerned[c.Index])
		}
	}
	return rows
}
