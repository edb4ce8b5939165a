// Package serve has the command serve, which runs one node: its configuration, the files that it reloads, what it tells operators,
// and the order in which everything starts and stops.
//
// It wires the packages cluster and httpapi together and has no rule of Raft or of Kubernetes. Each task that it starts ends before the
// command returns, except those that hang on a disk.
package serve
