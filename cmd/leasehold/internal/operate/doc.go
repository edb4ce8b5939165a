// Package operate has the commands for operators of a running or broken cluster: cluster, snapshot, recover and repair.
//
// They speak to nodes through the package admin. Recover, repair and snapshot restore also work on the data directory of a stopped node. A
// command that fails says whether it changed anything.
package operate
