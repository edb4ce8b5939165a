// Package cluster is one node of a Leasehold cluster. It applies every acknowledged command exactly once, whichever
// node received it and however often the leader changed meanwhile, and lets every node answer linearizable reads. It
// never sees an HTTP verb or a Kubernetes rule.
//
// write.go leads through a write, read.go through a read.
//
// A session numbers the commands of one run of a node. An incarnation is the random name of a data directory. A leader
// is ready once a command of its own term has been applied on it.
//
// Open (open.go) starts every goroutine of a node, Close (close.go) stops them in order. life.go has the phases between.
//
// The packages below internal never import this one:
//
//	proposer     sends this node's commands to the leader until they are answered
//	committer    batches commands into log entries on the leader
//	leaderview   publishes which leader this node knows
//	snapshotter  decides when to take a snapshot
//	trust        decides which peers a node works with, and whether it may serve
//	placement    decides what a start at a new address means
//	lineage      identifies the cluster, and compares committed logs
//	raftstore    Raft's log, vote and snapshots, on a disk that may lie, hang or fill up
//	segmentlog   the log's append-only files
//	datadir      the other files of a data directory, and whether a node may start from them
//	raftnet      Raft's transport, with guards against the library's faults
//	rpc          other calls between nodes
//	peerport     the TLS port of a node: proves which node is at the other end
//	vary         lets a simulator replace constants
//	quietlog     loggers that leave out repetitions
package cluster
