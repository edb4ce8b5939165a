// Package check judges a history. Each guarantee has its own checker. All checkers share one log of the changes in the order of
// resourceVersions, which buildLog makes from all answers and events. If an operation has no answer, its outcome is derived from other
// evidence or stays unknown. Such a write is unplaced, and so is an acknowledged delete whose revision no watch showed.
//
// Because the order of changes is known, each checker needs one pass. Three rules cover most guarantees:
//
//   - A state of the object between call and answer explains each answer: rules.go, writes.go, linearizability.go.
//   - A list equals the state at its revision, and a watch equals the changes since its start: lists.go, watches.go.
//   - A cluster, node or lease that no fault touches gets an answer within a bound: faults.go, liveness.go.
//
// These rules skip what an unplaced write could explain. For an object with such writes, uncertain.go tries each place that they can have.
//
// As a second opinion, and for the timeline, porcupine searches for an order of the operations on each object that has few enough.
//
// The package does not modify the history and starts no goroutine.
package check
