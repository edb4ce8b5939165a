package committer

import (
	"time"

	"github.com/leasehold/leasehold/cluster/internal/vary"
)

const (
	// batchWait is how long an entry waits for more commands after the previous entry was answered.
	batchWait = 3 * time.Millisecond
	// batchCallers is the number of active commands (just answered or waiting) below which an entry does not wait.
	batchCallers = 8
)

// batching decides how long the leader waits for more commands before it writes the next log entry. An entry costs each
// node a sync and some messages, whatever it contains. Most callers send another command moments after an answer, but
// not all at once. So while there are many callers, the leader waits until three quarters of them have sent one, or
// until batchWait has passed. With few callers it never waits.
//
// The methods must not be called concurrently.
type batching struct {
	enough int // an entry with this many commands does not wait
	until  time.Time
	timer  *time.Timer
	vary   vary.Func
}

// ended must be called when an entry has been answered. answered is the number of its commands, waiting that of the
// commands that wait for the next entry.
func (m *batching) ended(answered, waiting int, now time.Time) {
	m.enough = 0
	if about := answered + waiting; about >= vary.Constant(m.vary, "batchCallers", batchCallers, 2) {
		m.enough, m.until = about*3/4, now.Add(vary.Constant(m.vary, "batchWait", batchWait, batchWait/10))
	}
}

// wait returns how much longer an entry with that number of commands should wait for more, 0 for not at all.
func (m *batching) wait(waiting int, now time.Time) time.Duration {
	if waiting >= m.enough {
		return 0
	}
	return max(0, m.until.Sub(now))
}

// later calls f after wait. A further call replaces the wait, but keeps the first f.
func (m *batching) later(wait time.Duration, f func()) {
	if m.timer == nil {
		m.timer = time.AfterFunc(wait, f)
		return
	}
	m.timer.Reset(wait)
}
