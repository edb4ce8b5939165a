// Package trust decides which peers a node works with, and whether it may serve (docs/decisions/0024-whom-a-node-trusts.md).
//
// The decisions are pure functions: handshake.go has those about connections, history.go those about logs, and succession.go those about
// restored clusters. Peers holds what a node has learned outside its log.
// The package makes no calls, writes no files and starts no goroutine.
package trust
