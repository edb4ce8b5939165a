// Package dev has the command dev: a cluster of several nodes and a balancer on this machine, for development and tests.
//
// Each node is a process of its own, which runs this same binary and ends when dev ends. Command waits for all of them. Layout tells which
// files and ports such a cluster uses.
package dev
