// Package process holds what every long-running command of leasehold needs from its process: a log that never blocks the caller for
// long, limits on open files, private new files, SIGHUP, messages to systemd, and the end of standard input as a reason to stop.
//
// Background, OnHangup and NotifySystemd run a task until the caller stops it. The other goroutines of this package end with the process.
package process
