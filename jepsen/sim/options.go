package sim

import (
	"cmp"
	"errors"
	"io"
	"time"

	"github.com/leasehold/leasehold/jepsen/check"
)

// Options are the parameters of a simulation. The zero value of most fields is a good choice.
type Options struct {
	Seed  uint64
	Hours float64 // of simulated time
	Nodes int     // 0 means 3, and sometimes 5, depending on the seed

	// Seeds, if above 0, runs that many trials, from Seed on, in place of Hours. Bubble and Rate do not apply to them.
	Seeds int
	// Move makes them trials of the move between a Kubernetes cluster's etcd and Leasehold.
	Move bool
	// Scratch is where trials make their data directories, best in memory. "" is the directory for temporary files.
	Scratch string
	// Trace, unless nil, gets each line of a trial's trace at once, so that the trace outlives a panic.
	Trace io.Writer

	// Bubble is the simulated time of one bubble. 0 is an hour.
	Bubble time.Duration
	// Rate is about how many operations clients start in a simulated second. Each bubble draws its own rate around it. 0 means DefaultRate.
	Rate float64
	// KeepGoing continues after a failure.
	KeepGoing bool

	// Keep is called with each bubble, its history and its logs. It may be nil.
	Keep func(Bubble, Remains) error
	// Progress is called after each bubble. It may be nil.
	Progress func(Bubble, Result)
}

// DefaultRate is a few operations a second. More would make simulated time expensive.
const DefaultRate = 1

// Bubble is the result of one piece of simulated time.
type Bubble struct {
	Seed      uint64
	Nodes     int
	Simulated time.Duration
	Took      time.Duration
	Report    check.Report
}

// Result sums up all bubbles.
type Result struct {
	Simulated  time.Duration
	Took       time.Duration
	Bubbles    int
	Operations int
	Unknown    int            // operations with an unknown outcome
	Events     int            // delivered by watches
	Faults     map[string]int // faults that were caused, by kind
	Elections  int
	Restarts   int            // of processes
	Snapshots  int            // that nodes took or were sent
	Reached    map[string]int // for each rare state, the number of trials that reached it; nil without trials
	Verdict    check.Verdict
	Failures   []Bubble // those that did not pass
	Sentence   string
}

func (o Options) validate() error {
	switch {
	case o.Seeds < 0:
		return errors.New("--seeds must not be negative")
	case o.Move && o.Seeds == 0:
		return errors.New("--move requires --seeds")
	case o.Hours <= 0 && o.Seeds == 0:
		return errors.New("--hours must be positive")
	case o.Nodes < 0 || o.Nodes == 1 || o.Nodes == 2:
		return errors.New("--nodes must be at least 3")
	case o.Rate < 0 || o.Bubble < 0:
		return errors.New("--rate and --bubble must not be negative")
	}
	return nil
}

func (o Options) withDefaults() Options {
	o.Bubble, o.Rate = cmp.Or(o.Bubble, time.Hour), cmp.Or(o.Rate, DefaultRate)
	return o
}
