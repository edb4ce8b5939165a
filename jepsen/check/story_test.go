package check_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
	"github.com/leasehold/leasehold/jepsen/history"
)

const millisecond = 1_000_000

// story writes a small history line by line. Each line comes a millisecond after the one before.
type story struct {
	t        testing.TB
	builder  *history.Builder
	now      int64
	index    int64
	versions map[uint64]history.Version // by revision, the version that it made
	current  map[string]history.Version // by key, the latest version
	process  int
	lines    []history.Event
}

func newStory(t testing.TB) *story {
	return &story{t: t, builder: history.NewBuilder(), versions: make(map[uint64]history.Version), current: make(map[string]history.Version)}
}

func (s *story) line(e history.Event) {
	s.now += millisecond
	s.index++
	e.Time, e.Index = s.now, s.index
	s.lines = append(s.lines, e)
}

// history returns the story as a history.
func (s *story) history() *history.History {
	b := history.NewBuilder()
	for _, e := range s.lines {
		require.NoError(s.t, b.Add(e), "line %d", e.Index)
	}
	return b.History()
}

func (s *story) wait(ms int64) { s.now += ms * millisecond }

// call starts an operation of a new process.
func (s *story) call(f, node string, in history.Request) string {
	s.process++
	p := strconv.Itoa(s.process)
	s.line(history.Event{Process: p, Type: history.Invoke, F: f, Node: node, Request: &in})
	return p
}

func (s *story) ok(p string, out history.Answer) {
	if out.Code == 0 {
		out.Code = 200
	}
	s.line(history.Event{Process: p, Type: history.OK, Answer: &out})
}

func (s *story) fail(p string, code int, reason string) {
	s.line(history.Event{Process: p, Type: history.Fail, Answer: &history.Answer{Code: code, Reason: reason}})
}

func (s *story) info(p string) {
	s.line(history.Event{Process: p, Type: history.Info, Answer: &history.Answer{}})
}

// made adds the version that a revision made.
func (s *story) made(key, id string, revision uint64) *history.Version {
	v, there := s.current[key]
	if !there {
		v = history.Version{Key: key, UID: "uid-" + id, Created: 100}
	}
	v.Revision, v.ID, v.Digest = revision, id, revision*7919
	s.current[key] = v
	s.versions[revision] = v
	return &v
}

// see returns the version that a revision made.
func (s *story) see(revision uint64) *history.Version {
	v, ok := s.versions[revision]
	require.True(s.t, ok, "revision %d", revision)
	return &v
}

func (s *story) create(key, id string, revision uint64) {
	p := s.call(history.Create, "node-1", history.Request{Key: key, ID: id})
	s.ok(p, history.Answer{Code: 201, Version: s.made(key, id, revision)})
}

func (s *story) update(key, id string, demanded, revision uint64) {
	p := s.call(history.Update, "node-1", history.Request{Key: key, ID: id, Revision: text(demanded)})
	s.ok(p, history.Answer{Version: s.made(key, id, revision)})
}

// delete removes an object. Only watches show the revision of the deletion.
func (s *story) delete(key, id string, revision uint64) {
	p := s.call(history.Delete, "node-1", history.Request{Key: key, ID: id})
	s.ok(p, history.Answer{Version: s.gone(key, revision)})
}

func (s *story) gone(key string, revision uint64) *history.Version {
	v := s.current[key]
	delete(s.current, key)
	v.Revision = revision
	s.versions[revision] = v
	return &history.Version{Key: key, UID: v.UID}
}

func (s *story) get(node, key string, revision uint64) {
	p := s.call(history.Get, node, history.Request{Key: key})
	s.ok(p, history.Answer{Version: s.see(revision)})
}

func (s *story) missing(node, key string) {
	s.fail(s.call(history.Get, node, history.Request{Key: key}), 404, "NotFound")
}

// list adds a list that returns the versions of the given revisions.
func (s *story) list(node string, in history.Request, revision uint64, items ...uint64) {
	s.ok(s.call(history.List, node, in), s.page(revision, false, items...))
}

func (s *story) page(revision uint64, more bool, items ...uint64) history.Answer {
	out := history.Answer{Revision: revision, More: more}
	for _, r := range items {
		out.Items = append(out.Items, *s.see(r))
	}
	return out
}

// watch opens a stream and delivers events, each written as type:revision. B:revision is a bookmark, and I:revision the one that ends the
// initial events. L:revision is an object that leaves the selection at this revision, and is shown as it was before.
func (s *story) watch(node string, in history.Request, events ...string) {
	p := s.call(history.Watch, node, in)
	s.ok(p, history.Answer{})
	s.deliver(p, events...)
	s.line(history.Event{Process: p, Type: history.End, Note: history.EndedByClient})
}

// watching opens a watch of everything, and leaves it open.
func (s *story) watching(node string, revision uint64) string {
	p := s.call(history.Watch, node, from(revision))
	s.ok(p, history.Answer{})
	return p
}

func (s *story) deliver(p string, events ...string) {
	types := map[string]string{"A": "ADDED", "M": "MODIFIED", "D": "DELETED"}
	for _, event := range events {
		kind, at, _ := strings.Cut(event, ":")
		revision, err := strconv.ParseUint(at, 10, 64)
		require.NoError(s.t, err)
		c := &history.Change{Type: types[kind]}
		switch kind {
		case "B", "I":
			c.Type, c.Revision, c.InitialEnd = "BOOKMARK", revision, kind == "I"
		case "L":
			left := revision - 1
			for s.versions[left].Key != s.see(revision).Key {
				left--
			}
			c.Type, c.Version = "DELETED", s.see(left)
			c.Version.Revision = revision
		default:
			c.Version = s.see(revision)
		}
		s.line(history.Event{Process: p, Type: history.Seen, Change: c})
	}
}

func (s *story) lead(p, key, holder string, at int64) {
	s.line(history.Event{Process: p, Type: history.Lead, Tenure: &history.Tenure{Key: key, Holder: holder, Client: p, At: at}})
}

func (s *story) yield(p, key, holder string, at int64) {
	s.line(history.Event{Process: p, Type: history.Yield, Tenure: &history.Tenure{Key: key, Holder: holder, Client: p, At: at}})
}

// stands and leaves add the lines of a candidate. versions is emulation/binary.
func (s *story) stands(name, versions string) { s.standing(history.Stand, name, versions) }
func (s *story) leaves(name, versions string) { s.standing(history.Leave, name, versions) }

func (s *story) standing(what history.Type, name, versions string) {
	emulation, binary, _ := strings.Cut(versions, "/")
	s.line(history.Event{Process: name, Type: what, Standing: &history.Standing{Key: "e/lock", Emulation: emulation, Binary: binary, At: s.now}})
}

// holds delivers versions of the coordinated lease e/lock to a watch, one for each holder. apart is the time before each.
func (s *story) holds(p string, revision uint64, apart int64, holders ...string) (next uint64) {
	for _, holder := range holders {
		s.wait(apart)
		v, there := s.current["e/lock"]
		s.made("e/lock", "", revision)
		now := s.versions[revision]
		now.Holder = holder
		if there {
			if now.Transitions = v.Transitions; holder != v.Holder && holder != "" {
				now.Transitions++
			}
		}
		s.current["e/lock"], s.versions[revision] = now, now
		s.deliver(p, map[bool]string{false: "A:", true: "M:"}[there]+text(revision))
		revision++
	}
	return revision
}

// census adds a census. leases are pairs of a holder and the revision of its last renewal.
func (s *story) census(revision uint64, leases ...any) {
	count := &history.Census{Revision: revision}
	for i := 0; i < len(leases); i += 2 {
		count.Leases = append(count.Leases, history.Identity{Name: "lease-" + strconv.Itoa(i/2), Holder: leases[i].(string), Revision: uint64(leases[i+1].(int))})
	}
	s.line(history.Event{Process: "census", Type: history.Count, Census: count})
}

func text(revision uint64) string { return strconv.FormatUint(revision, 10) }

// broken returns the guarantees that a report has as broken, each once.
func broken(report check.Report) []string {
	seen := make(map[string]bool)
	names := []string{}
	for _, r := range report.Results {
		for _, f := range r.Findings {
			if f.Verdict == check.Broken && !seen[f.Guarantee] {
				seen[f.Guarantee] = true
				names = append(names, f.Guarantee)
			}
		}
	}
	return names
}

func sentences(report check.Report) string {
	var b strings.Builder
	for _, r := range report.Results {
		for _, f := range r.Findings {
			b.WriteString(r.Checker + "." + f.Guarantee + ": " + f.Sentence + "\n")
		}
	}
	return b.String()
}
