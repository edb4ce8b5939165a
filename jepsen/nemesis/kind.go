package nemesis

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// The families of kinds. The kinds of a family share a colour in the report.
const (
	Killing      = "kill"
	Pausing      = "pause"
	Partitioning = "partition"
	Packets      = "packet"
	Disks        = "disk"
	Clocks       = "clock"
	Members      = "member"
	Load         = "load"
)

// Kind is a kind of fault.
type Kind struct {
	Name   string
	Family string
	Does   string       // in one sentence, for people
	Needs  []Capability // of the target
	Nodes  int          // the fewest that it needs
	// Shortest and Longest bound its duration where the plan's interval does not suit. 0 means no bound.
	Shortest, Longest time.Duration
	// Harms means that it damages files, so that it strikes only one fixed minority.
	Harms bool
	// Stops means that no write can succeed while it lasts, so that a plan leaves time to recover between two such faults.
	Stops bool
	// Bursts means that it needs a workload that supports bursts.
	Bursts bool

	// set is the set of a kind of Turns, unless its family decides that.
	set string
	// draw makes the kind's random choices for a schedule. It may be nil.
	draw func(r *rand.Rand, c *Choice)
	// The steps of a fault, in their order; each may be nil. targets chooses the nodes, and may wait for a leader. start causes the
	// fault. run goes on with it, at most until the attack's ctx ends. stop is called even if an earlier step failed, and its ctx outlives
	// the run. After stop, all that the fault wants is released.
	targets, start, run, stop step
	// effect finds evidence that the fault was felt. It is nil if the steps see that themselves, and set attack.effect.
	effect evidence
}

func kindNamed(name string) (Kind, error) {
	for _, k := range slices.Concat(table, turns) {
		if k.Name == name {
			return k, nil
		}
	}
	return Kind{}, fmt.Errorf("unknown fault %q", name)
}

// Select returns the named kinds in the order of Kinds. A name is that of a kind or a family, or "all".
func Select(names ...string) ([]Kind, error) {
	for _, name := range names {
		if !slices.ContainsFunc(table, func(k Kind) bool { return k.matches(name) }) {
			return nil, fmt.Errorf("unknown fault or fault family %q", name)
		}
	}
	return slices.DeleteFunc(Kinds(), func(k Kind) bool { return !slices.ContainsFunc(names, k.matches) }), nil
}

func (k Kind) matches(name string) bool { return name == k.Name || name == k.Family || name == "all" }

// unfit returns an error with the reason if a plan cannot use a kind.
func (k Kind) unfit(o Options) error {
	switch {
	case o.Nodes < k.Nodes:
		return fmt.Errorf("the fault needs at least %d nodes", k.Nodes)
	case k.Bursts && !o.Bursts:
		return errors.New("the workload does not support request bursts")
	case o.Target == nil:
		return nil
	}
	return k.unsupported(o.Target)
}

// unsupported returns an error if a target lacks a capability that the kind needs.
func (k Kind) unsupported(target Target) error {
	_, operator := target.(Operator)
	for _, need := range k.Needs {
		if !operator && slices.Contains([]Capability{CanChangeMembers, CanRotate, CanExchange, CanRebuild}, need) {
			return fmt.Errorf("%s: this fault needs real server processes, not a simulation: %w", need, ErrUnsupported)
		}
		if err := target.Supports(need); err != nil {
			return err
		}
	}
	return nil
}
