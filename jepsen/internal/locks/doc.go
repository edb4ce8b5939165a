// Package locks runs real processes of `leasehold lock` under faults of their own, and judges them.
//
// Each lock has one file. Its commands and the harness append to it, and only the order of its lines decides. A line is one of:
//
//	NAME work TOKEN         the command of the contender NAME runs
//	NAME done               that command ends by itself
//	NAME seen TIME          the harness has read the command's first line
//	NAME fault TIME KIND    the harness strikes the contender
//	NAME healed TIME        it has ended that fault
//	NAME exit TIME STATUS   the wrapper has ended
//	NAME hung TIME          the wrapper should have ended long ago
//	- stuck TIME            no further command ran after all faults
//
// TIME is in nanoseconds of the history, and only dates findings. Run does all in one goroutine, besides one that waits for each wrapper.
package locks
