// Package elections tests leaselock.Lead and leasehold lock together, in simulated time. They are in separate modules and share no code,
// so these tests keep their rules equal. The package has no code of its own.
package elections
