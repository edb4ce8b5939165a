// Package sim runs the harness in simulated time: nodes of the product, all in this process, with their clients and faults. They run in a
// bubble of testing/synctest, where only waiting takes time. A simulated hour takes about six seconds of one core.
//
// It has two kinds of bubbles, on one testbed. An hour (plan.go) has the harness's workloads, faults and checkers. A trial (trial.go) is some
// seconds of dense faults at the level of package cluster, judged by an oracle, and may use real files. A trial of the move
// (move.go) adds the etcd ports, the movers and a model of the main etcd.
//
// The nodes of a trial run on the product's peer port, with a handshake in plain text (handshake.go). Each data directory is an instance
// (instance.go), so an operator can empty, copy or replace it, or start it at another address (accidents.go).
//
// In an hour, from the client's request to the event of a watch, all code is the product's: httpapi's handler, cluster's node with Raft and its
// transport, and fsm. The layers below are simulated: the network as streams of bytes with delays and cuts, disks as stores in memory, and
// processes as nodes that can vanish at any moment. So the simulator cannot find faults in the use of sockets or TLS, or those of a
// clock that is wrong on one node alone.
//
// A seed determines the faults and the work, but not the order in which goroutines run. So a second run of a seed is similar and not
// identical. To keep a failure, keep its history.
//
// Simulated time is divided into bubbles. Each has its own cluster, history and verdict, which bounds the memory and keeps failures small.
// Run owns every goroutine that it starts, and returns when all have ended.
package sim
