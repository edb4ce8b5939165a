// Package raftstore keeps Raft's log, its term and vote, and its snapshots, on a disk that may lie, hang or fill up.
//
// Open refuses data that are damaged or partly lost, with ErrDamaged and the name of the file. A node never starts empty in their place.
// While a node runs, a snapshot that cannot be written is cancelled, and any other store error is fatal.
// A Watchdog watches the calls, and silences a node whose disk hangs, so
// that another one can lead. A crash at any moment leaves data from which the node can go on.
//
// The guards lie on top of each other, from the library's stores up to Raft: checksums (checkedLog, checkedStable, summedSnapshots),
// the end of the process at an error (crashLog, crashStable, crashSnapshots), one value for a vote (voteStore), and a log that follows
// an installed snapshot (alignedSnapshots).
//
// The log is in segments (package segmentlog), all small values in a bolt file. Open migrates a log that is still in that file.
//
// The only goroutines are the timers of the Watchdog, that of segmentlog, and one for a write of BackgroundLog.
package raftstore
