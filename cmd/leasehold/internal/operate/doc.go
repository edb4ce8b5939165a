// Package operate has the commands for operators of a running or broken cluster: status, cluster, snapshot, recover and repair.
//
// They speak to nodes through the package admin. Recover, repair and snapshot restore also work on the data directory of a stopped node. A
// command that fails says whether it changed anything.
// Snapshot from-etcd and to-etcd speak to an etcd instead of a node.
package operate
