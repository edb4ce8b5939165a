// Package datadir keeps the files of a data directory other than Raft's, and decides whether a node may start from the directory.
//
//	lock         held while a process uses the directory
//	incarnation  random name of the directory, by which the cluster knows it
//	members      members of the cluster and their incarnations
//	restored     state with which a new cluster begins
//	rejoin       how a repaired node joins its cluster again
//	differs      why the node must not start from its data any more
//	damaged-*    what a repair has moved away
//	replaced-*   the data of a cluster that was replaced; restoring and replacing exist only while it is moved
//
// Open answers the question why a node does not start, as far as these files tell. Inspect answers it for the whole directory and changes
// nothing. Each file is written durably and as a whole. The package runs one goroutine, for the wait for the disk.
package datadir
