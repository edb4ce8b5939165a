//go:build jepsenbugs

// Package seeded, as built for the chaos harness: the environment switches the faults on. seeded.go describes each of
// them.
package seeded

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// Variable is the environment variable that names the faults of this process, separated by commas.
const Variable = "LEASEHOLD_SEEDED_BUG"

// Instrumented reports whether this binary was built for the harness.
const Instrumented = true

// The faults are set once, before main. A test sets one while nothing else runs.
var (
	ReadLocal             bool
	ReadVerifyLeader      bool
	ReadBeforeNoop        bool
	AppliedIndex          bool
	AckEarly              bool
	NoSync                bool
	DoubleApply           bool
	RetryAfter            bool
	WatchDrop             bool
	WatchDupOnResume      bool
	WatchFutureOld        bool
	WatchGapAfterSnapshot bool
	BookmarkAhead         bool
	ProgressAhead         bool
	ListTorn              bool
	RVReuse               bool
	FSMClock              bool
	ElectNewest           bool
	ElectUnasked          bool
	MoveUngatedWrite      bool
	MoveUngatedRead       bool
	MoveNoClaim           bool
	MoveWatchGap          bool
)

var names = map[string]*bool{
	"read-local":               &ReadLocal,
	"read-verifyleader":        &ReadVerifyLeader,
	"read-before-noop":         &ReadBeforeNoop,
	"applied-index":            &AppliedIndex,
	"ack-early":                &AckEarly,
	"nosync":                   &NoSync,
	"double-apply":             &DoubleApply,
	"retry-after":              &RetryAfter,
	"watch-drop":               &WatchDrop,
	"watch-dup-on-resume":      &WatchDupOnResume,
	"watch-future-old":         &WatchFutureOld,
	"watch-gap-after-snapshot": &WatchGapAfterSnapshot,
	"bookmark-ahead":           &BookmarkAhead,
	"progress-ahead":           &ProgressAhead,
	"list-torn":                &ListTorn,
	"rv-reuse":                 &RVReuse,
	"fsm-clock":                &FSMClock,
	"elect-newest":             &ElectNewest,
	"elect-unasked":            &ElectUnasked,
	"move-ungated-write":       &MoveUngatedWrite,
	"move-ungated-read":        &MoveUngatedRead,
	"move-no-claim":            &MoveNoClaim,
	"move-watch-gap":           &MoveWatchGap,
}

// A process that does not know the fault that it is asked for must end at once. Otherwise the harness would conclude
// that it cannot find that fault.
func init() {
	if err := sow(os.Getenv(Variable)); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", Variable, err)
		os.Exit(2)
	}
}

func sow(chosen string) error {
	for name := range strings.SplitSeq(chosen, ",") {
		name = strings.TrimSpace(name)
		if name == "" {
			continue
		}
		fault, known := names[name]
		if !known {
			return fmt.Errorf("%q is not a seeded bug; valid names are %s", name, strings.Join(slices.Sorted(maps.Keys(names)), ", "))
		}
		*fault = true
	}
	return nil
}

// Sown returns the names of the faults of this process, in order.
func Sown() []string {
	var sown []string
	for name, fault := range names {
		if *fault {
			sown = append(sown, name)
		}
	}
	slices.Sort(sown)
	return sown
}
