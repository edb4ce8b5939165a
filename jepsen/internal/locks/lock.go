package locks

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// One turn in faultEvery ends with a fault. A fault takes the lock out of use for up to a lease's duration.
	faultEvery = 8
	// longestFault is well above a lease's 15 s. Shorter faults end before, between and after the wrapper's deadlines.
	longestFault = 25 * time.Second
	// longestDwell bounds how long a command works on once all seats are taken.
	longestDwell = 500 * time.Millisecond
	// linger is how long a fault lasts after a successor has begun. A healed wrapper kills its command at once, which would hide an overlap.
	linger = time.Second
	// acquisition is about the time from the end of one command to the start of the next on a busy machine. An idle one needs an eighth.
	acquisition = 80 * time.Millisecond
	// fileSuffix ends the name of a lock's file.
	fileSuffix = ".txt"
)

// lock directs the contenders for one Lease.
type lock struct {
	*run
	name         string
	out, in, log *os.File // the file, to append and to read; what the wrappers print
	unread       []byte   // the beginning of a line

	seated  []*contender
	working []*contender // all whose command began and may still run, seated or not
	holder  *contender   // whose command began last; nil once its turn is being ended
	actAt   time.Time    // when to end the holder's turn
	first   *fault       // nil once it has struck

	lastBy   time.Time // when the last command must have begun; zero until the nodes are healed
	hadLast  bool      // the last command has begun
	finished bool
}

func (l *lock) open() error {
	var errs [3]error
	base := filepath.Join(l.Dir, l.name)
	l.out, errs[0] = os.OpenFile(base+fileSuffix, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	l.in, errs[1] = os.Open(base + fileSuffix)
	l.log, errs[2] = os.OpenFile(base+".log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	return errors.Join(errs[:]...)
}

func (l *lock) busy() bool { return !l.finished || len(l.seated) > 0 }

// awaitLast asks for one more hand-over.
func (l *lock) awaitLast() { l.lastBy = time.Now().Add(patience) }

// step does what is due, once every tick.
func (l *lock) step() {
	l.read()
	l.working = slices.DeleteFunc(l.working, func(c *contender) bool { return !c.tell("") })
	l.seated = slices.DeleteFunc(l.seated, l.leaves)
	faulty := slices.ContainsFunc(l.seated, func(c *contender) bool { return !c.healAt.IsZero() })
	switch now := time.Now(); {
	case l.finished, l.hadLast && faulty:
	case l.hadLast:
		l.finish()
	case !l.lastBy.IsZero() && now.After(l.lastBy):
		l.note("-", "stuck")
		l.finish()
	case l.holder != nil && !faulty && len(l.seated) == seats && now.After(l.actAt):
		l.endTurn()
	}
}

// read looks for commands that have begun.
func (l *lock) read() {
	data, err := io.ReadAll(l.in)
	l.fail(err)
	data = append(l.unread, data...)
	whole := bytes.LastIndexByte(data, '\n') + 1
	l.unread = data[whole:]
	for line := range strings.Lines(string(data[:whole])) {
		for _, c := range l.seated {
			if !c.began && strings.HasPrefix(line, c.name+" work") {
				l.begins(c)
			}
		}
	}
}

// begins has the other contenders healed soon, so that they wake beside a successor.
func (l *lock) begins(next *contender) {
	l.note(next.name, "seen")
	for _, c := range l.seated {
		if c != next && !c.healAt.IsZero() {
			c.healAt = time.Now().Add(linger)
		}
		if c.began {
			c.mustEnd()
		}
	}
	next.began, l.holder, l.working = true, next, append(l.working, next)
	l.dwell()
	l.hadLast = !l.lastBy.IsZero() && l.first == nil
}

func (l *lock) dwell() {
	l.actAt = time.Now().Add(time.Duration(l.random.Int64N(int64(longestDwell))))
}

// leaves tends a contender, and frees its seat once the wrapper has ended and the fault is healed.
func (l *lock) leaves(c *contender) bool {
	select {
	case status := <-c.status:
		c.exited = true
		l.note(c.name, "exit", status)
		return false // the next step reads its last lines
	default:
	}
	switch now := time.Now(); {
	case !c.healAt.IsZero():
		if now.After(c.healAt) {
			l.heal(c)
		}
	case c.exited:
		if !c.began {
			l.working = append(l.working, c) // its command must never run, but may try to
		}
		l.free = append(l.free, c.seat)
		return true
	case !c.due.IsZero() && now.After(c.due):
		c.due = time.Time{}
		l.note(c.name, "hung")
		c.kill()
	}
	return false
}

// endTurn ends the holder's command: cleanly, by a fault, or cleanly and with a fault of its successor.
func (l *lock) endTurn() {
	holder, f := l.holder, faults[l.random.IntN(len(faults))]
	length := time.Duration(l.random.Int64N(int64(longestFault)))
	switch calm := time.Now().After(l.lastFaults) || !l.lastBy.IsZero() || l.random.IntN(faultEvery) > 0; {
	case holder.exited:
		l.holder = nil
	case l.first != nil && holder.findGuard():
		l.strike(holder, *l.first, "", longestFault)
		l.first = nil
		if !l.lastBy.IsZero() {
			l.awaitLast()
		}
	case calm || holder.struck:
		l.end(holder)
	case f.name != orphan && l.random.IntN(3) == 0:
		waiters := slices.DeleteFunc(slices.Clone(l.seated), func(c *contender) bool { return c.began || c.struck || c.exited || !c.findGuard() })
		l.end(holder)
		time.Sleep(time.Duration(l.random.Int64N(int64(acquisition >> l.random.IntN(4)))))
		for _, c := range waiters {
			l.strike(c, f, early, length)
		}
	case holder.findGuard():
		l.strike(holder, f, "", length)
	}
}

func (l *lock) end(holder *contender) {
	holder.tell("end")
	holder.mustEnd()
	l.holder = nil
}

func (l *lock) strike(c *contender, f fault, when string, length time.Duration) {
	l.note(c.name, "fault", f.name+when)
	f.strike(c)
	if c.struck = true; f.lasts {
		c.healAt = time.Now().Add(length)
		return
	}
	c.mustEnd()
	if c == l.holder {
		l.holder = nil
	}
}

func (l *lock) heal(c *contender) {
	if c.healAt.IsZero() {
		return
	}
	c.healAt = time.Time{}
	l.note(c.name, "healed")
	send(syscall.SIGCONT, c.guard, c.wrapper)
	l.fail(c.link.Heal())
	l.dwell()
}

func (l *lock) finish() {
	l.finished = true
	for _, c := range l.seated {
		l.heal(c)
		l.strike(c, finish, "", 0)
	}
}

// note appends a line of the harness.
func (l *lock) note(name, what string, detail ...any) {
	_, err := fmt.Fprintln(l.out, append([]any{name, what, l.Now()}, detail...)...)
	l.fail(err)
}

func (l *lock) close() {
	for _, c := range slices.Concat(l.seated, l.working) {
		c.kill()
	}
	for _, c := range l.seated {
		if !c.exited {
			<-c.status
		}
	}
	for _, file := range []*os.File{l.out, l.in, l.log} {
		file.Close()
	}
}
