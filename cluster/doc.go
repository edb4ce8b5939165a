// Package cluster is one node of a Leasehold cluster. It applies every acknowledged command exactly once, whichever node received it and
// however often the leader changed meanwhile, and lets every node serve linearizable reads. It knows nothing of HTTP or Kubernetes.
//
// write.go describes the path of a write, and read.go that of a read.
//
// Terms used in this package (see also "Identity" in docs/internals/architecture.md):
//
//   - The machine is the replicated state machine, fsm.Machine.
//   - A session numbers the commands of one process, so that a retried command is applied only once.
//   - An incarnation is the random ID of a data directory.
//   - A leader is ready for proposals once it has applied a command of its own term.
//   - A generation says which restore or recovery created a cluster, and which earlier clusters it replaces.
//   - A drill is a test of a restore or recovery that runs beside the production cluster.
//
// Open (open.go) starts all goroutines of a node, and Close (close.go) stops them in order. lifecycle.go defines the node's phases between the two.
//
// The packages in cluster/internal, none of which imports this package:
//
//	proposer     sends this node's commands to the leader until they have a result
//	committer    batches commands into log entries on the leader
//	leaderview   publishes which leader this node knows
//	snapshotter  decides when to take a snapshot
//	trust        decides which peers a node works with, and whether it may serve
//	placement    decides whether a node at a new address was moved or copied
//	lineage      identifies the cluster, and compares committed logs
//	raftstore    Raft's log, vote and snapshots, on a disk that may lose writes, hang or fill up
//	segmentlog   the log's append-only files
//	datadir      the other files of a data directory, and whether a node may start from them
//	raftnet      Raft's transport, with guards against bugs in hashicorp/raft
//	rpc          other calls between nodes
//	peerport     the TLS port of a node: proves which node is at the other end
//	vary         lets a simulator replace constants
//	quietlog     loggers that suppress repeated messages
package cluster
