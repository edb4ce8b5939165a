package locks

import (
	"strings"
	"syscall"
)

// Exit statuses of a wrapper.
const (
	statusDone   = 7 // that of the command
	statusLost   = 124
	statusFailed = 125
	statusKilled = 128 + int(syscall.SIGKILL)
	statusTermed = 128 + int(syscall.SIGTERM)
)

// fault is a kind of fault of one contender.
type fault struct {
	name   string
	strike func(*contender)
	// lasts means that the fault has to be healed, and that the contender may survive it. Other faults end the contender.
	lasts bool
	// status is one more exit status that the fault explains, or 0.
	status int
}

var faults = []fault{
	{name: "kill-wrapper", status: statusKilled, strike: func(c *contender) { send(syscall.SIGKILL, c.wrapper) }},
	{name: "kill-guard", status: statusFailed, strike: func(c *contender) { send(syscall.SIGKILL, c.guard) }},
	{name: "kill-both", status: statusKilled, strike: func(c *contender) {
		send(syscall.SIGSTOP, c.wrapper) // so that neither can act on the other's death
		send(syscall.SIGKILL, c.guard, c.wrapper)
	}},
	{name: "stop-wrapper", lasts: true, strike: func(c *contender) { send(syscall.SIGSTOP, c.wrapper) }},
	{name: "stop-guard", lasts: true, strike: func(c *contender) { send(syscall.SIGSTOP, c.guard) }},
	{name: "stop-both", lasts: true, strike: func(c *contender) { send(syscall.SIGSTOP, c.wrapper, c.guard) }},
	{name: "silent", lasts: true, strike: func(c *contender) { c.link.Silence() }},
	{name: "refused", lasts: true, strike: func(c *contender) { c.link.Refuse() }},
	{name: "term", status: statusTermed, strike: func(c *contender) { send(syscall.SIGTERM, c.wrapper) }},
	{name: orphan, status: statusDone, strike: func(c *contender) { c.tell(orphan) }},
}

// orphan makes the command exit while its grandchild works on. It needs a running command.
const orphan = "orphan"

// early is added to the name of a fault that strikes the waiters while one of them acquires the Lease and starts its command.
const early = "-early"

// finish ends each contender at the end of a run. No hand-over counts after it.
var finish = fault{name: "finish", status: statusTermed, strike: func(c *contender) {
	send(syscall.SIGTERM, c.wrapper)
	c.input.Close()
}}

// faultNamed returns the zero fault for an unknown name.
func faultNamed(name string) fault {
	for _, f := range faults {
		if f.name == strings.TrimSuffix(name, early) {
			return f
		}
	}
	return fault{}
}
