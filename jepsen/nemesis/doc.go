// Package nemesis causes faults. It defines their kinds, plans a seeded schedule of independent streams that overlap, and heals the cluster
// at the end. It decides what to do to a cluster, and the Target does it.
//
// Three rules keep a run meaningful. For each node and link, the wishes of all active faults are merged, and a bad condition ends only when
// no fault wants it any more. Files are damaged only in one fixed minority, and restored only to a node that took no part in the cluster
// with the damaged ones. Every fault that starts is stopped, and at the end the cluster is healed, even if the run is cancelled.
//
// A fault without a visible effect is recorded as not felt. The evidence comes from samples of the nodes and from the clients' calls, and
// only changes after the fault struck count.
//
// table.go defines all kinds, plan.go schedules them, attack.go executes one, and state.go merges the active ones. turns.go defines and
// schedules the faults that come one at a time.
//
// Run owns all goroutines of the package and waits for them.
package nemesis

import "errors"

// ErrUnsupported means that the target cannot cause a fault.
var ErrUnsupported = errors.New("not possible here")
