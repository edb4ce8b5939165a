// Package expired removes Leases whose holders are gone for good: those in configured namespaces that ran out long ago. When in doubt, it
// keeps a Lease.
//
// A Lease is removed when three conditions hold. By its own times and duration (lease.End), and this node's clock, it ran out longer
// ago than the configured age. This leader has itself seen it unchanged for Watched, by the monotonic clock: so a wall clock that jumps
// ahead removes no Lease that is renewed. And the log finds it at that very version: a renewal that arrives in between wins. A Lease
// without renewTime or leaseDurationSeconds is never removed, nor is a monitored one, nor one whose --once key keeps a job
// from running again.
package expired
