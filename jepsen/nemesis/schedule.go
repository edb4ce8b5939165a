package nemesis

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// Span is a duration whose text form is like 1.5s.
type Span time.Duration

// MarshalText returns the text form.
func (s Span) MarshalText() ([]byte, error) { return []byte(time.Duration(s).String()), nil }

// UnmarshalText reads what MarshalText writes.
func (s *Span) UnmarshalText(text []byte) error {
	d, err := time.ParseDuration(string(text))
	*s = Span(d)
	return err
}

// Schedule lists the faults of a run, as far as they can be known before it. Entries do not depend on each other, so each means the same if
// others are removed.
type Schedule struct {
	Seed     uint64     `json:"seed"`
	Nodes    int        `json:"nodes"`
	Duration Span       `json:"duration"`
	Entries  []Entry    `json:"entries"` // by At
	Omitted  []Omission `json:"omitted,omitempty"`
	// Pass, if not 0, means that the faults come one at a time, each once the cluster has recovered from the last. The first Pass entries
	// always run, and the others until Duration is over.
	Pass int `json:"pass,omitempty"`
}

// Omission is a kind that was asked for and is not possible.
type Omission struct {
	Kind   string `json:"kind"`
	Reason string `json:"reason"`
}

// Entry is one planned fault. It holds every decision that does not depend on the run.
type Entry struct {
	Index int    `json:"index"` // of the entry; stays the same when a schedule is reduced
	Name  string `json:"name"`  // of the fault in the history
	Kind  string `json:"kind"`
	At    Span   `json:"at"`
	For   Span   `json:"for"`
	Pair  string `json:"pair,omitempty"` // shared by two entries that start together
	Choice
}

// Choice holds the random choices for an entry. Only those that its kind uses are set.
type Choice struct {
	// Order lists all nodes by number, from 0. A fault takes as many from the front as it needs.
	Order []int `json:"order"`
	// Seed is for the random choices during the fault.
	Seed    uint64    `json:"seed"`
	Leader  bool      `json:"leader,omitempty"` // strike the current leader, not the first in Order
	Inward  bool      `json:"inward,omitempty"` // incoming packets are lost, not outgoing ones
	Wide    bool      `json:"wide,omitempty"`   // all links or nodes, not only those of one node
	Delay   Span      `json:"delay,omitempty"`
	Jitter  Span      `json:"jitter,omitempty"`
	Loss    float64   `json:"loss,omitempty"`
	Offset  Span      `json:"offset,omitempty"` // of a clock
	Rates   []float64 `json:"rates,omitempty"`  // of the clocks, one for each node
	Damage  Damage    `json:"damage,omitempty"`
	Factor  int       `json:"factor,omitempty"` // of load
	Writing bool      `json:"writing,omitempty"`
}

// Keep returns the schedule with only the entries that have the given indexes.
func (s Schedule) Keep(indexes ...int) Schedule {
	s.Entries = slices.DeleteFunc(slices.Clone(s.Entries), func(e Entry) bool { return !slices.Contains(indexes, e.Index) })
	return s
}

// Write writes the schedule as JSON for people and for ReadSchedule.
func (s Schedule) Write(out io.Writer) error {
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return fmt.Errorf("failed to write the fault schedule: %w", err)
	}
	_, err = out.Write(append(text, '\n'))
	return err
}

// ReadSchedule reads what Write wrote and checks that it can be run.
func ReadSchedule(in io.Reader) (Schedule, error) {
	var s Schedule
	decoder := json.NewDecoder(in)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&s); err != nil {
		return Schedule{}, fmt.Errorf("failed to read the fault schedule: %w", err)
	}
	return s, s.Validate()
}

// Validate returns an error if the schedule cannot be run.
func (s Schedule) Validate() error {
	names := make(map[string]bool)
	for _, e := range s.Entries {
		if _, err := kindNamed(e.Kind); err != nil {
			return fmt.Errorf("schedule entry %d: %w", e.Index, err)
		}
		if e.Name == "" || names[e.Name] {
			return fmt.Errorf("schedule entry %d: empty or duplicate name %q", e.Index, e.Name)
		}
		names[e.Name] = true
		if e.At < 0 || e.For <= 0 {
			return fmt.Errorf("schedule entry %d: got start time %s and duration %s; the start time must be zero or more, and the duration positive", e.Index, time.Duration(e.At), time.Duration(e.For))
		}
		for i, n := range slices.Sorted(slices.Values(e.Order)) {
			if i != n || len(e.Order) != s.Nodes {
				return fmt.Errorf("schedule entry %d: the node order must list each of the %d nodes once", e.Index, s.Nodes)
			}
		}
		if len(e.Order) == 0 {
			return fmt.Errorf("schedule entry %d: the node order is missing", e.Index)
		}
	}
	return nil
}

// String returns the schedule with one entry on each line.
func (s Schedule) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "fault schedule: seed %d, %d nodes, duration %s, %d faults\n", s.Seed, s.Nodes, time.Duration(s.Duration), len(s.Entries))
	for _, e := range s.Entries {
		fmt.Fprintf(&text, "%8s for %7s  %s%s\n", time.Duration(e.At).Round(time.Millisecond), time.Duration(e.For).Round(time.Millisecond), e.Name, e.words())
	}
	for _, l := range s.Omitted {
		fmt.Fprintf(&text, "skipped %s: %s\n", l.Kind, l.Reason)
	}
	return text.String()
}

// words describes the choices of an entry.
func (e Entry) words() string {
	first := fmt.Sprintf("target nodes chosen in the order %v", e.Order)
	if e.Leader {
		first = "targets the current leader"
	}
	words := []string{first}
	say := func(is bool, format string, args ...any) {
		if is {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	say(e.Inward, "incoming traffic")
	say(e.Wide, "all nodes")
	say(e.Delay != 0, "delay %s", time.Duration(e.Delay))
	say(e.Jitter != 0, "jitter %s", time.Duration(e.Jitter))
	say(e.Loss != 0, "%.0f%% packet loss", 100*e.Loss)
	say(e.Offset != 0, "clock offset %s", time.Duration(e.Offset))
	say(len(e.Rates) > 0, "election timer speed per node: %.2v (1 is normal)", e.Rates)
	say(e.Damage != "", "%s", e.Damage)
	say(e.Factor != 0, "%d times the normal request rate", e.Factor)
	say(e.Writing, "disk writes fail")
	say(e.Pair != "", "pair %s", e.Pair)
	return " (" + strings.Join(words, ", ") + ")"
}
