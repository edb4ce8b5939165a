// Package coordinated elects the holders of Leases from LeaseCandidates, as kube-apiserver does with its gate
// CoordinatedLeaderElection on (KEP-4355). docs/develop/coordinated-leader-election.md has the rules.
//
// The rules are pure functions in two files: candidate.go orders the candidates, and decide.go turns observations into writes. index.go
// keeps the observations, and controller.go follows the store and writes. A Controller should run on one node, the leader. Two at once do
// no harm: every write carries the uid and the revision that it was decided from, and is rejected if anything has changed in between.
//
// Each node measures durations itself, from when it saw a change. A Lease has run out when this node has not seen a renewal for the
// duration of the Lease, whatever times the Lease contains. So a new leader first waits for that duration.
package coordinated
