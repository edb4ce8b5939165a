// Package elections tests leaselock.Lead and leasehold lock together, in simulated time. They share the rules of package election, but
// each has its own loop around them. The package has no code of its own.
package elections
