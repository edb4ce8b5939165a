// Package raftnet is Raft's transport. Network is the library's own transport on the peer port, and Transport wraps it with
// guards against faults of the library. Each guard is described in the file that handles it, and
// docs/internals/raft-library.md lists what they assume.
//
// Transport also knows from the answers of the followers which of them still follow, since when, and how much of the log each
// of them holds. It counts an answer by the time when its request was sent, so that a leader that was paused takes no old
// answer for a fresh one.
//
// Transport may reject, delay or shorten a call. It never adds entries or invents a response to save CPU.
//
// A follower also takes a commit index from the response to a proposal (notice.go).
//
// Outgoing calls run on their callers' goroutines, except AskToLead and the reports of election.go.
// One goroutine passes incoming calls to Raft, from Attach until Close.
package raftnet
