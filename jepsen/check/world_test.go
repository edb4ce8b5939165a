package check_test

import (
	"math/rand/v2"
	"slices"
	"sort"
	"strconv"

	"github.com/leasehold/leasehold/jepsen/history"
)

// world is a small perfect server with clients that act at random. Its history is legal by construction: each operation takes effect at one
// moment between its call and its answer.
type world struct {
	habits
	rng   *rand.Rand
	now   int64
	index int64
	lines []history.Event

	revision uint64
	current  map[string]history.Version
	changes  []happened // by revision

	clients []*client
	lost    []*client // calls without an answer that may still take effect
	streams []*streamer
	local   map[string]uint64 // by node, the revision of its cache
	marked  map[string]bool   // by uid
	named   int
}

// habits are the settings of a world.
type habits struct {
	keys                                               []string
	clientCount, fullWatches, otherWatches, finalLists int
	// cutBefore and cutAfter are the percentages of writes that lose their connection before and after they take effect.
	cutBefore, cutAfter int
	oldGets             bool // some gets name a resourceVersion
	finalizers          bool // a delete only marks an object that has elements
	patchGroups         bool // some patches set the group
	// loses reports whether the server acknowledges a write without storing it. If it is not nil, the history need not be legal.
	loses func(c *client) bool
}

// happened is one change and its time.
type happened struct {
	time          int64
	kind          string
	before, after history.Version // before has no key if the object did not exist; after is what the event shows
}

type client struct {
	name     string
	phase    int // 0 idle, 1 called, 2 done
	event    history.Event
	answer   history.Event
	pages    *history.Answer // the rest of a paged list
	page     history.Request
	mustHear bool // the answer is not cut
}

type streamer struct {
	name  string
	open  bool
	in    history.Request
	node  string
	begun uint64 // it began after this revision
	at    int    // number of changes that it is past
	full  bool
}

var worldKeys = []string{"a/k1", "a/k2", "a/k3", "b/k1", "b/k2"}

// Objects that are created first and never deleted.
var lasting = []string{"a/last", "b/last"}

func newWorld(seed uint64) *world {
	return &world{
		habits: habits{keys: worldKeys, clientCount: 5, fullWatches: 3, otherWatches: 4, finalLists: 2, cutBefore: 5, cutAfter: 3},
		rng:    rand.New(rand.NewPCG(seed, 99)), revision: 1000, current: make(map[string]history.Version), local: make(map[string]uint64),
		marked: make(map[string]bool),
	}
}

func (w *world) line(e history.Event) {
	w.now += 1 + w.rng.Int64N(millisecond)
	w.index++
	e.Time, e.Index = w.now, w.index
	w.lines = append(w.lines, e)
}

func (w *world) node() string { return "node-" + strconv.Itoa(1+w.rng.IntN(3)) }

func (w *world) chance(percent int) bool { return w.rng.IntN(100) < percent }

// run writes a history of about so many steps. It ends like a real run: with a pause, final lists, and watches that catch up.
func (w *world) run(steps int) []history.Event {
	for i := range w.clientCount {
		w.clients = append(w.clients, &client{name: "c" + strconv.Itoa(i)})
	}
	for i := range w.fullWatches {
		w.streams = append(w.streams, &streamer{name: "full" + strconv.Itoa(i), full: true, node: "node-" + strconv.Itoa(i+1), in: history.Request{Revision: "1000", Bookmark: true}})
	}
	for i := range w.otherWatches {
		w.streams = append(w.streams, &streamer{name: "churn" + strconv.Itoa(i)})
	}
	for _, key := range lasting {
		c := &client{name: "first-" + key}
		w.call(c, history.Create, history.Request{Key: key, ID: w.id(), Group: "red"})
		w.effect(c)
		w.line(c.answer)
	}
	for range steps {
		switch w.rng.IntN(10) {
		case 0, 1, 2:
			if len(w.streams) > 0 {
				w.stream(w.streams[w.rng.IntN(len(w.streams))])
			}
		case 3:
			if len(w.lost) > 0 && w.chance(30) {
				i := w.rng.IntN(len(w.lost))
				w.effect(w.lost[i])
				w.lost = slices.Delete(w.lost, i, i+1)
			}
		default:
			w.step(w.clients[w.rng.IntN(len(w.clients))])
		}
	}
	for _, c := range w.clients {
		for c.phase != 0 {
			w.step(c)
		}
	}
	w.now += 30_000 * millisecond
	for i := range w.finalLists {
		c := &client{name: "last" + strconv.Itoa(i)}
		w.call(c, history.List, history.Request{})
		w.effect(c)
		w.line(c.answer)
	}
	for _, s := range w.streams {
		if s.full {
			for !s.open || s.at < len(w.changes) {
				w.stream(s)
			}
			w.line(history.Event{Process: s.name, Type: history.Seen, Change: &history.Change{Type: "BOOKMARK", Revision: w.revision}})
		}
	}
	return w.lines
}

func (w *world) id() string {
	w.named++
	return "w" + strconv.Itoa(w.named)
}

// step advances a client: it calls, its call takes effect, or it gets its answer.
func (w *world) step(c *client) {
	switch c.phase {
	case 0:
		w.choose(c)
	case 1:
		if writing(c.event.F) && w.chance(w.cutBefore) {
			w.line(history.Event{Process: c.name, Type: history.Info, Answer: &history.Answer{Error: "cut"}})
			if w.chance(50) {
				lost := *c
				lost.phase = 0
				w.lost = append(w.lost, &lost)
			}
			w.renew(c)
			return
		}
		w.effect(c)
	case 2:
		if writing(c.event.F) && !c.mustHear && w.chance(w.cutAfter) {
			w.line(history.Event{Process: c.name, Type: history.Info, Answer: &history.Answer{Error: "cut"}})
			w.renew(c)
			return
		}
		w.line(c.answer)
		c.phase = 0
	}
}

// renew gives a client a new name, because its old one is used up.
func (w *world) renew(c *client) {
	c.name, c.phase, c.pages = c.name+"'", 0, nil
}

func writing(f string) bool { return f != history.Get && f != history.List }

func (w *world) call(c *client, f string, in history.Request) {
	c.event = history.Event{Process: c.name, Type: history.Invoke, F: f, Node: w.node(), Request: &in}
	c.phase, c.mustHear = 1, false
	w.line(c.event)
	c.event.Index = w.index
}

func (w *world) choose(c *client) {
	if c.pages != nil {
		in := c.page
		in.Page++
		c.page = in
		w.call(c, history.List, in)
		return
	}
	key := w.keys[w.rng.IntN(len(w.keys))]
	if w.chance(20) {
		key = lasting[w.rng.IntN(len(lasting))]
	}
	in := history.Request{Key: key}
	known := w.known(key)
	groups := []string{"red", "blue"}
	switch n := w.rng.IntN(100); {
	case n < 5 && w.oldGets:
		in.Revision = text(1001 + w.rng.Uint64N(w.revision-1000))
		w.call(c, history.Get, in)
	case n < 25:
		w.call(c, history.Get, in)
	case n < 35:
		in.ID, in.Group = w.id(), groups[w.rng.IntN(2)]
		w.call(c, history.Create, in)
	case n < 60:
		in.ID, in.Group, in.Revision = w.id(), groups[w.rng.IntN(2)], text(max(1, known.Revision))
		if w.chance(30) && known.UID != "" {
			in.UID = known.UID
		}
		w.call(c, history.Update, in)
	case n < 65:
		in.ID, in.Group = w.id(), groups[w.rng.IntN(2)]
		w.call(c, history.Put, in)
	case n < 73:
		in.ID = w.id()
		in.Append = in.ID
		if w.patchGroups && w.chance(60) {
			in.Append, in.Group = "", []string{"red", "blue", ""}[w.rng.IntN(3)]
		}
		w.call(c, history.Patch, in)
	case n < 76:
		in.ID, in.Revision = w.id(), text(max(1, known.Revision))
		w.call(c, history.Patch, in)
	case n < 79 && known.Revision > 0:
		in.ID, in.Revision, in.UID, in.Same = known.ID, text(known.Revision), known.UID, true
		w.call(c, history.Update, in)
	case n < 88 && !slices.Contains(lasting, key):
		in.ID = w.id()
		if w.chance(40) && known.Revision > 0 {
			in.Revision = text(known.Revision)
		}
		w.call(c, history.Delete, in)
	default:
		w.list(c)
	}
}

// known returns a version of an object that a client may remember, most often the latest.
func (w *world) known(key string) history.Version {
	if w.chance(60) {
		return w.current[key]
	}
	for range 5 {
		if len(w.changes) > 0 {
			if h := w.changes[w.rng.IntN(len(w.changes))]; h.after.Key == key && h.kind != "DELETED" {
				return h.after
			}
		}
	}
	return w.current[key]
}

func (w *world) list(c *client) {
	in := history.Request{Key: []string{"", "", "a/", "b/", "a/k1"}[w.rng.IntN(5)]}
	if w.chance(25) {
		in.Group = "red"
	}
	some := text(1001 + w.rng.Uint64N(w.revision-1000))
	switch w.rng.IntN(6) {
	case 0:
		in.Revision = "0"
	case 1:
		in.Revision, in.Match = some, "NotOlderThan"
	case 2:
		in.Revision, in.Match = some, "Exact"
	case 3:
		in.Listing, in.Limit = w.id(), 1+w.rng.IntN(3)
		c.page, c.pages = in, &history.Answer{}
	}
	w.call(c, history.List, in)
}

// state returns the objects of a scope at a revision, in the order of keys.
func (w *world) state(revision uint64, in *history.Request) []history.Version {
	at := make(map[string]history.Version)
	for _, h := range w.changes {
		if h.after.Revision > revision {
			break
		}
		if h.kind == "DELETED" {
			delete(at, h.after.Key)
		} else {
			at[h.after.Key] = h.after
		}
	}
	var items []history.Version
	for _, v := range at {
		if within(in, &v) {
			items = append(items, v)
		}
	}
	sort.Slice(items, func(i, j int) bool { return items[i].Key < items[j].Key })
	return items
}

// within reports whether a list or watch selects an object.
func within(in *history.Request, v *history.Version) bool {
	inKey := in.Key == "" || in.Key == v.Key || in.Key[len(in.Key)-1] == '/' && len(v.Key) > len(in.Key) && v.Key[:len(in.Key)] == in.Key
	return inKey && (in.Group == "" || in.Group == v.Group)
}

// effect makes a call take effect, and prepares its answer.
func (w *world) effect(c *client) {
	w.now++
	awaited := c.phase == 1
	c.phase = 2
	in := c.event.Request
	ok := func(a history.Answer) {
		if a.Code == 0 {
			a.Code = 200
		}
		c.answer = history.Event{Process: c.name, Type: history.OK, Answer: &a}
	}
	fail := func(code int, reason string) {
		c.answer = history.Event{Process: c.name, Type: history.Fail, Answer: &history.Answer{Code: code, Reason: reason}}
	}
	if c.event.F == history.List {
		ok(w.listed(c, in))
		return
	}
	v, there := w.current[in.Key]
	if asked := in.RevisionNumber(); c.event.F == history.Get && asked > 0 {
		old := w.state(asked+w.rng.Uint64N(w.revision-asked+1), in)
		if there = len(old) > 0; there {
			v = old[0]
		}
	}
	wrong := there && c.event.F != history.Get && (in.Revision != "" && in.Revision != text(v.Revision) || in.UID != "" && in.UID != v.UID)
	switch f := c.event.F; {
	case f == history.Create && there:
		fail(409, "AlreadyExists")
	case f == history.Put && there:
		fail(422, "Invalid")
	case f == history.Update && !there && in.UID != "", wrong:
		fail(409, "Conflict")
	case !there && f != history.Create && f != history.Put && f != history.Update:
		fail(404, "NotFound")
	case f == history.Get:
		ok(history.Answer{Version: &v})
	case in.Same, f == history.Delete && w.marked[v.UID]:
		ok(history.Answer{Version: &v})
	case f == history.Delete && w.finalizers && len(v.Elements) > 0:
		w.revision++
		mark := v
		mark.Revision, mark.Digest = w.revision, w.revision*7919
		w.marked[v.UID] = true
		w.store(c, awaited, happened{w.now, "MODIFIED", v, mark})
		ok(history.Answer{Version: &mark})
	case f == history.Delete:
		w.revision++
		gone := v
		gone.Revision = w.revision
		w.store(c, awaited, happened{w.now, "DELETED", v, gone})
		ok(history.Answer{Version: &history.Version{Key: v.Key, UID: v.UID}})
	default:
		w.revision++
		next, kind, code := v, "MODIFIED", 200
		if !there {
			next, kind, code = history.Version{Key: in.Key, UID: "u" + text(w.revision), Created: int64(w.revision)}, "ADDED", 201
		}
		next.Revision, next.ID, next.Digest = w.revision, in.ID, w.revision*7919
		if in.Group != "" {
			next.Group = in.Group
		}
		if in.Append != "" {
			next.Elements = append(slices.Clone(next.Elements), in.Append)
		}
		w.store(c, awaited, happened{w.now, kind, v, next})
		ok(history.Answer{Code: code, Version: &next})
	}
}

// store makes a change, unless its client awaits the answer and the server loses it. The revision of a lost change is not used again.
func (w *world) store(c *client, awaited bool, h happened) {
	switch {
	case awaited && w.loses != nil && w.loses(c):
		c.mustHear = true
		h = happened{time: h.time, kind: "DELETED", after: history.Version{Revision: h.after.Revision}} // of no object
	case h.kind == "DELETED":
		delete(w.current, h.after.Key)
	default:
		w.current[h.after.Key] = h.after
	}
	w.changes = append(w.changes, h)
}

func (w *world) listed(c *client, in *history.Request) history.Answer {
	if c.pages != nil {
		return w.paged(c, in)
	}
	at := w.revision
	asked, _ := strconv.ParseUint(in.Revision, 10, 64)
	local := w.local[c.event.Node]
	local = max(local, 1000) + w.rng.Uint64N(w.revision-max(local, 1000)+1)
	switch {
	case in.Revision == "0":
		at = local
	case in.Match == "Exact":
		return history.Answer{Revision: asked, Items: w.state(asked, in)}
	case asked > 0:
		at = max(asked, local)
	}
	w.local[c.event.Node] = at
	return history.Answer{Revision: at, Items: w.state(at, in)}
}

func (w *world) paged(c *client, in *history.Request) history.Answer {
	if in.Page == 0 {
		w.local[c.event.Node] = w.revision
		c.pages = &history.Answer{Revision: w.revision, Items: w.state(w.revision, in)}
	}
	n := min(in.Limit, len(c.pages.Items))
	a := history.Answer{Revision: c.pages.Revision, Items: c.pages.Items[:n], More: n < len(c.pages.Items)}
	c.pages = &history.Answer{Revision: a.Revision, Items: c.pages.Items[n:]}
	if !a.More {
		c.pages = nil
	}
	return a
}

// stream advances a watch: it opens, delivers an event, or ends.
func (w *world) stream(s *streamer) {
	switch {
	case !s.open:
		w.begin(s)
	case s.at < len(w.changes):
		h := &w.changes[s.at]
		s.at++
		if kind, v := shown(&s.in, h); kind != "" {
			w.line(history.Event{Process: s.name, Type: history.Seen, Change: &history.Change{Type: kind, Version: v}})
		}
	case w.chance(50):
		w.line(history.Event{Process: s.name, Type: history.Seen, Change: &history.Change{Type: "BOOKMARK", Revision: w.revision}})
	}
	if s.open && w.chance(3) {
		w.line(history.Event{Process: s.name, Type: history.End, Note: history.EndedByServer})
		s.open = false
	}
}

// shown returns the event that a change causes in a watch, or "" if it causes none.
func shown(in *history.Request, h *happened) (kind string, v *history.Version) {
	before, after := h.before.Key != "" && within(in, &h.before), h.kind != "DELETED" && within(in, &h.after)
	switch {
	case before && after:
		return "MODIFIED", &h.after
	case after:
		return "ADDED", &h.after
	case before && h.kind == "DELETED":
		return "DELETED", &h.after
	case before:
		left := h.before
		left.Revision = h.after.Revision
		return "DELETED", &left
	}
	return "", nil
}

func (w *world) begin(s *streamer) {
	s.open = true
	s.name += "'"
	reached := uint64(1000)
	if s.at > 0 {
		reached = w.changes[s.at-1].after.Revision
	}
	if s.full {
		s.in.Revision = text(reached)
	} else {
		s.in = history.Request{Key: []string{"", "a/", "b/", "a/k1"}[w.rng.IntN(4)], Bookmark: true}
		if w.chance(40) {
			s.in.Group = "red"
		}
		switch w.rng.IntN(4) {
		case 0:
			s.in.Revision = "0"
		case 1:
			s.in.Initial, s.in.Match = true, "NotOlderThan"
		default:
			s.in.Revision = text(1000 + w.rng.Uint64N(w.revision-999))
		}
		s.node = w.node()
	}
	in := s.in
	w.line(history.Event{Process: s.name, Type: history.Invoke, F: history.Watch, Node: s.node, Request: &in})
	w.line(history.Event{Process: s.name, Type: history.OK, Answer: &history.Answer{Code: 200}})
	at := w.revision
	switch {
	case in.Revision == "0":
		at = 1000 + w.rng.Uint64N(w.revision-999)
	case !in.Initial:
		at, _ = strconv.ParseUint(in.Revision, 10, 64)
	}
	s.begun = at
	s.at = int(at - 1000)
	if in.Initial || in.Revision == "0" {
		for _, v := range w.state(at, &in) {
			w.line(history.Event{Process: s.name, Type: history.Seen, Change: &history.Change{Type: "ADDED", Version: &v}})
		}
	}
	if in.Initial {
		w.line(history.Event{Process: s.name, Type: history.Seen, Change: &history.Change{Type: "BOOKMARK", Revision: at, InitialEnd: true}})
	}
}
