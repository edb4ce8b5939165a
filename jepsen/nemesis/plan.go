package nemesis

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Options are the parameters of a plan.
type Options struct {
	Nodes    int           // in the cluster
	Duration time.Duration // of the run; every fault ends within it
	Calm     time.Duration // at its beginning, before any fault
	// Interval is the average duration of a fault. Default 5 s.
	Interval time.Duration
	// Overlap is the average number of faults that are active at the same time. Default 2.
	Overlap float64
	// Pairs are kinds that start together. A kind in a pair may also be planned alone.
	Pairs [][2]string
	// Target decides which kinds are possible. If it is nil, all are.
	Target Target
	// Bursts means that the workload supports bursts.
	Bursts bool
	// Loss, if not 0, is the share of packets that each lossy fault of PlanTurns drops.
	Loss float64
}

// shortest is the least duration of a planned fault.
const shortest = 500 * time.Millisecond

// Plan makes a schedule. Each kind, given by name or family, is a stream of its own that turns on and off again and again, and so is each
// pair. The same arguments give the same schedule. The schedule lists the kinds that are not possible, with the reasons. If none of them is
// possible, the error wraps ErrUnsupported.
func Plan(seed uint64, kinds []string, o Options) (Schedule, error) {
	if o.Nodes < 1 || o.Duration <= o.Calm {
		return Schedule{}, fmt.Errorf("cannot plan faults: the number of nodes (%d) must be at least 1, and the run (%s) must be longer than its initial fault-free period (%s)", o.Nodes, o.Duration, o.Calm)
	}
	o.Interval = cmp.Or(o.Interval, 5*time.Second)
	o.Overlap = cmp.Or(o.Overlap, 2)
	s := Schedule{Seed: seed, Nodes: o.Nodes, Duration: Span(o.Duration)}
	streams, err := s.streams(kinds, o)
	if err != nil {
		return Schedule{}, err
	}
	if len(streams) == 0 && len(s.Omitted) > 0 {
		return s, s.unsupported()
	}
	for _, stream := range streams {
		s.Entries = append(s.Entries, stream.plan(seed, o, len(streams))...)
	}
	slices.SortStableFunc(s.Entries, func(a, b Entry) int { return int(a.At - b.At) })
	s.Entries = spaceOut(s.Entries, o.Interval)
	numbers := make(map[string]int)
	pairs := make(map[string]int)
	for i := range s.Entries {
		e := &s.Entries[i]
		numbers[e.Kind]++
		e.Index, e.Name = i, fmt.Sprintf("%s-%d", e.Kind, numbers[e.Kind])
		if e.Pair != "" {
			pairs[e.Pair]++
			e.Pair = fmt.Sprintf("%s-%d", e.Pair, (pairs[e.Pair]+1)/2) // the two entries of a pair follow each other
		}
	}
	return s, nil
}

// stream is one kind, or a pair that starts together.
type stream struct {
	name  string
	kinds []Kind
}

// streams returns the possible ones of the given kinds and pairs, and adds the others to s.Omitted.
func (s *Schedule) streams(names []string, o Options) ([]stream, error) {
	var streams []stream
	fit := func(k Kind) bool {
		reason := k.unfit(o)
		if reason != nil && !slices.ContainsFunc(s.Omitted, func(x Omission) bool { return x.Kind == k.Name }) {
			s.Omitted = append(s.Omitted, Omission{k.Name, reason.Error()})
		}
		return reason == nil
	}
	kinds, err := Select(names...)
	if err != nil {
		return nil, err
	}
	for _, k := range kinds {
		if fit(k) {
			streams = append(streams, stream{k.Name, []Kind{k}})
		}
	}
	for _, pair := range o.Pairs {
		a, errA := kindNamed(pair[0])
		b, errB := kindNamed(pair[1])
		if err := cmp.Or(errA, errB); err != nil {
			return nil, err
		}
		if fit(a) && fit(b) {
			streams = append(streams, stream{a.Name + "+" + b.Name, []Kind{a, b}})
		}
	}
	return streams, nil
}

// unsupported returns an error with the reason for each omitted kind.
func (s *Schedule) unsupported() error {
	var reasons []string
	for _, o := range s.Omitted {
		reasons = append(reasons, o.Kind+": "+strings.TrimSuffix(o.Reason, ": "+ErrUnsupported.Error()))
	}
	return fmt.Errorf("%w: %s", ErrUnsupported, strings.Join(reasons, "; "))
}

// plan draws the entries of a stream. The pauses between them are such that all streams together reach o.Overlap.
func (t stream) plan(seed uint64, o Options, streams int) []Entry {
	r := source(seed, t.name)
	on := max(o.Interval, t.kinds[0].Shortest)
	share := min(0.5, o.Overlap/float64(streams*len(t.kinds)))
	off := time.Duration(float64(on) * (1/share - 1))
	var entries []Entry
	// The first fault comes at a random time of one turn, so that a short run is as likely to have each kind as a long one.
	for at := o.Calm + time.Duration(r.Float64()*float64(min(on+off, (o.Duration-o.Calm)/2))); ; {
		longest := time.Duration(0)
		for _, k := range t.kinds {
			e := Entry{Kind: k.Name, At: Span(at.Round(time.Millisecond)), Choice: t.choose(r, seed, k, o.Nodes)}
			if len(t.kinds) > 1 {
				e.Pair = t.name
			}
			lasts := max(about(r, o.Interval), k.Shortest)
			if k.Longest > 0 {
				lasts = min(lasts, k.Longest)
			}
			e.For = Span(lasts.Round(time.Millisecond))
			longest = max(longest, lasts)
			entries = append(entries, e)
		}
		if at+longest > o.Duration {
			return t.clip(entries, o.Duration)
		}
		at += longest + about(r, off)
	}
}

// clip ends the last faults of the stream with the run, or drops them if too little time is left.
func (t stream) clip(entries []Entry, end time.Duration) []Entry {
	whole := len(entries) - len(t.kinds)
	for i, k := range t.kinds {
		e := &entries[whole+i]
		room := Span(end) - e.At
		if room < Span(max(shortest, k.Shortest)) {
			return entries[:whole]
		}
		e.For = min(e.For, room)
	}
	return entries
}

// spaceOut drops faults that come too soon after others. After a fault that stops all writes, it takes a while until there is a leader
// again, which other faults can find, and work that they can disturb. After a fault that damages files, a node of the same minority must
// recover first. spaceOut drops no pairs.
func spaceOut(entries []Entry, pause time.Duration) []Entry {
	entries = apart(entries, pause, func(k Kind) bool { return k.Stops })
	return apart(entries, undoDamageTime, func(k Kind) bool { return k.Harms })
}

// apart drops entries until the concerned ones have a pause between them. Of two that are too close it drops the second, or the first if
// its kind has had more turns.
func apart(entries []Entry, pause time.Duration, concerned func(Kind) bool) []Entry {
	kept := make([]Entry, 0, len(entries))
	turns := make(map[string]int)
	last := -1 // index in kept of the last concerned entry
	for _, e := range entries {
		if k, _ := kindNamed(e.Kind); concerned(k) && e.Pair == "" {
			if last >= 0 && e.At < kept[last].At+kept[last].For+Span(pause) {
				if turns[kept[last].Kind] <= turns[e.Kind]+1 {
					continue
				}
				turns[kept[last].Kind]--
				kept = slices.Delete(kept, last, last+1)
			}
			last = len(kept)
			turns[e.Kind]++
		}
		kept = append(kept, e)
	}
	return kept
}

// undoDamageTime is about the time that it takes to restore a node's files.
const undoDamageTime = 3 * time.Second

// choose draws the random choices of an entry.
func (t stream) choose(r *rand.Rand, seed uint64, k Kind, nodes int) Choice {
	c := Choice{Order: r.Perm(nodes), Seed: r.Uint64()}
	if k.Harms {
		// The minority that may be damaged comes first. It is the same in all streams and turns.
		victims := source(seed, "victims").Perm(nodes)[:minority(nodes)]
		harmed := func(n int) bool { return slices.Contains(victims, n) }
		others := slices.DeleteFunc(slices.Clone(c.Order), harmed)
		c.Order = append(slices.DeleteFunc(c.Order, func(n int) bool { return !harmed(n) }), others...)
	}
	if k.draw != nil {
		k.draw(r, &c)
	}
	return c
}

// minority returns the most nodes that a cluster can lose and still serve.
func minority(nodes int) int { return (nodes - 1) / 2 }

// about returns a random duration between a half and one and a half of d.
func about(r *rand.Rand, d time.Duration) time.Duration {
	return d/2 + time.Duration(r.Float64()*float64(d))
}

// within returns a random duration between least and most.
func within(r *rand.Rand, least, most time.Duration) Span {
	return Span((least + time.Duration(r.Float64()*float64(most-least))).Round(time.Millisecond))
}

// source returns a random source that depends only on the seed and a name.
func source(seed uint64, name string) *rand.Rand {
	h := fnv.New64a()
	h.Write([]byte(name))
	return rand.New(rand.NewPCG(seed, h.Sum64()))
}
