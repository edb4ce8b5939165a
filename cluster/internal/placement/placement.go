// Package placement decides what a start at a new address means. The data directory has either moved or been copied, as for a restore
// drill. A copy must not reach the original cluster, whose addresses it has in its stable store and its log, and perhaps in its flags.
//
// The package makes no calls and writes no files.
package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// State says which of the members' addresses a node uses.
type State int

const (
	Settled   State = iota // all: the node has not moved, or has moved alone
	Relocated              // not those in the log: it has moved together with other members, which may all be copies
	Copy                   // neither those in the log nor inherited flags: it has found its original running
)

// Record is what a node remembers of its last start. Versions up to v0.3.1 stored none.
type Record struct {
	Advertise string            `json:"advertise,omitempty"`
	Given     map[string]string `json:"given,omitempty"`
	Relocated bool              `json:"relocated,omitempty"` // also set for a Copy
	Original  string            `json:"original,omitempty"`  // where the original of a Copy was running
	Ignored   map[string]string `json:"ignored,omitempty"`   // flags that a Copy has inherited
	Source    string            `json:"source,omitempty"`    // like Original, for a Relocated node whose flags gave every member a new address
}

// Cloned reports whether the node has found its original running, and has not taken its address.
func (r Record) Cloned() bool { return r.Original != "" || r.Source != "" }

// State returns the node's state.
func (r Record) State() State {
	switch {
	case r.Original != "":
		return Copy
	case r.Relocated:
		return Relocated
	}
	return Settled
}

// Start describes a start of a node. The maps hold peer addresses by ID.
type Start struct {
	ID, Advertise string
	HasData       bool
	Given         map[string]string // in the flags
	Stored        map[string]string // in the stable store
	Last          Record
}

// Decision is what the node must store before it contacts a member.
type Decision struct {
	Record Record
	Stored map[string]string
	Forgot bool // this start has dropped the members' former addresses
}

// Former returns the node's address at its last start.
func (s Start) Former() string { return cmp.Or(s.Last.Advertise, s.Stored[s.ID]) }

// NeedsProbe reports whether Decide must know if this data directory is still running at Former.
func (s Start) NeedsProbe() bool { return s.moved() && s.Last.State() != Copy }

// Decide compares this start with the last one. A node with a new address forgets the former addresses if its flags move another member
// too, or if it is a copy. The start must fail if a node that may not be a copy would forget a member's only address.
func (s Start) Decide(originalRuns bool) (Decision, error) {
	d := Decision{Record: s.Last, Stored: make(map[string]string)}
	d.Record.Advertise, d.Record.Given = s.Advertise, nil
	if len(s.Given) > 0 {
		d.Record.Given = s.Given
	}
	inherited, changed := s.compareFlags()
	maps.Copy(d.Stored, s.Stored)
	if s.Last.Advertise != "" { // a changed flag is newer than the stored address
		for _, id := range changed {
			delete(d.Stored, id)
		}
	}
	switch {
	case !s.moved():
		return d, nil
	case s.Advertise == s.Last.Original: // it takes the original's place
		d.Record.Original, d.Record.Ignored = "", nil
	case originalRuns && len(changed) > 0 && len(inherited) == 0 && len(s.omitted()) == 0: // the flags isolate it
		d.Record.Source = s.Former()
	case originalRuns:
		d.Record.Original, d.Record.Ignored = s.Former(), inherited
	}
	if s.Advertise == d.Record.Source {
		d.Record.Source = ""
	}
	copied := d.Record.State() == Copy
	if len(changed) == 0 && !copied {
		return d, nil
	}
	d.Record.Relocated, d.Forgot, d.Stored = true, true, map[string]string{s.ID: s.Former()}
	if copied {
		return d, nil
	}
	if omitted := s.omitted(); len(omitted) > 0 {
		return Decision{}, fmt.Errorf("this node and %s have new addresses, so --initial-cluster must list every member: add %s. These are the last known addresses; correct any that have changed",
			slices.Min(changed), strings.Join(omitted, ","))
	}
	for id, flag := range inherited {
		if stored := s.Stored[id]; stored != "" && stored != flag { // the member has moved since the flag was written
			d.Stored[id] = stored
		}
	}
	return d, nil
}

// omitted returns the other members that the flags do not list, as ID=ADDRESS.
func (s Start) omitted() (members []string) {
	for _, id := range slices.Sorted(maps.Keys(s.Stored)) {
		if id != s.ID && s.Stored[id] != "" && s.Given[id] == "" {
			members = append(members, id+"="+s.Stored[id])
		}
	}
	return members
}

func (s Start) moved() bool {
	return s.HasData && s.Former() != "" && s.Advertise != "" && s.Advertise != s.Former()
}

// compareFlags sorts the other members in the flags by whether the node already knew their address.
func (s Start) compareFlags() (inherited map[string]string, changed []string) {
	// Without a record: flags that lack this node's new address were not rewritten for this start.
	untouched := s.Last.Advertise == "" && s.Given[s.ID] != s.Advertise
	inherited = make(map[string]string)
	for id, address := range s.Given {
		switch {
		case id == s.ID:
		case untouched || address == s.Last.Given[id] || address == s.Stored[id]:
			inherited[id] = address
		default:
			changed = append(changed, id)
		}
	}
	return inherited, changed
}
