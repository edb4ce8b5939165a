// Package nodemetrics has the Prometheus collectors of a node: its status, its log, its disks and the Raft library.
//
// A scrape waits neither for a disk nor for the cluster. The package starts no goroutine of its own.
package nodemetrics
