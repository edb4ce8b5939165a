// Package fsm is the replicated state machine. It defines the commands and their encoding, applies them to an immutable state, keeps a
// history of the changes, applies each command exactly once by means of sessions, and writes and restores snapshots.
//
// Machines that apply the same log have the same state, byte for byte. The package therefore must not depend on the clock, randomness, map
// order, the environment or the network. Timestamps and UIDs are part of the command.
//
// The changes of a batch become visible atomically: one pointer swap publishes the state, the events and the applied index. So a watch
// never sees an event before the state that contains it, and a list never returns a revision from which a watch could not continue.
//
// All members discard the same old data, because only the log determines what is discarded. OpCompact limits the history by revision and by
// size. A session's cached results are limited by Command.Mark and by sessionWindow, and the number of ended sessions by maxEndedSessions.
// A member that was restored from a snapshot may have a shorter history than the others, but never a different one.
//
// The package starts no goroutine. One writer (Raft's apply goroutine) calls ApplyBatch, Snapshot and Restore. Any number of readers use
// the published states and events without a lock.
package fsm
