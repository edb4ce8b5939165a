// Package election has the rules by which leasehold lock and leaselock.Lead hold a Lease: when a waiter may take it (waiter.go), whose turn
// it is (turns.go), what a holder writes (holder.go), and how long a request may take (requests.go). example_test.go shows each rule.
//
// It reads no clock, sends no request and starts no goroutine. A Lease without a resourceVersion stands for one that does not exist. Wall
// clocks affect only the order and the speed of handovers.
//
// The module leaselock cannot import this module, and has a generated copy of this package and of lastrun. Both must therefore compile with
// Go 1.19 and client-go 0.26.
package election

//go:generate go test -run TestLeaselockHasACurrentCopy -update
