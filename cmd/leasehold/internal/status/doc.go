// Package status is the command leasehold status. It asks every node for its status, and derives the cluster's verdict, its warnings and
// the advice for a recovery from the responses. It changes nothing.
package status
