package check

import (
	"fmt"
	"io"
	"slices"

	"github.com/anishathalye/porcupine"

	"github.com/leasehold/leasehold/jepsen/history"
)

// timelineObjects is the most objects that a timeline shows.
const timelineObjects = 5

// WriteTimeline writes an HTML page with the operations on the objects of a report's findings, or on the first object if there are none. It
// shows in which order they can have happened, where no order is possible, and the faults beside them.
func WriteTimeline(h *history.History, report Report, w io.Writer) error {
	l, _ := buildLog(h, Options{}.withDefaults())
	var wanted []string
	for _, result := range report.Results {
		for _, f := range result.Findings {
			for _, key := range f.Keys {
				if f.Verdict == Broken && !slices.Contains(wanted, key) && len(wanted) < timelineObjects {
					wanted = append(wanted, key)
				}
			}
		}
	}
	var shown [][]porcupine.Operation
	for _, p := range l.partitions(l.options.LinearOperations) {
		if slices.Contains(wanted, p.object.key) || len(wanted)+len(shown) == 0 {
			shown = append(shown, p.ops)
		}
	}
	labelled := objectModel
	labelled.DescribeOperation, labelled.DescribeState = operationLabel, stateLabel
	labelled.Partition = func([]porcupine.Operation) [][]porcupine.Operation { return shown }
	model := labelled.ToModel()
	_, info := porcupine.CheckOperationsVerbose(model, slices.Concat(shown...), l.options.LinearTimeout)
	var faults []porcupine.Annotation
	for i := range h.Windows {
		f := &h.Windows[i]
		faults = append(faults, porcupine.Annotation{Tag: "faults: " + f.Family, Start: f.Start, End: min(f.Stop, h.End), Description: f.Name,
			Details: fmt.Sprintf("%v %s %s", f.Nodes, f.Effect, f.Error), BackgroundColor: "#ffd9d9"})
	}
	info.AddAnnotations(faults)
	if err := porcupine.Visualize(model, info, w); err != nil {
		return fmt.Errorf("failed to write the timeline: %w", err)
	}
	return nil
}

func operationLabel(input, _ any) string {
	op, isWrite := input.(*operation)
	if !isWrite {
		s := input.(*sighting)
		if s.ofScope() {
			return s.String()
		}
		op = s.op
	}
	result := op.outcome()
	if op.entry != nil {
		result = fmt.Sprint(op.entry.Revision)
	} else if v := op.Version(); v != nil && v.Revision > 0 {
		result = fmt.Sprint(v.Revision)
	}
	return op.object.key + ": " + op.F + " " + result
}

func stateLabel(p any) string {
	revision := p.(position).state().revision
	switch revision {
	case 0:
		return "absent"
	case unknownRevision:
		return "exists, revision unknown"
	}
	return fmt.Sprintf("revision %d", revision)
}
