package audit

import (
	"errors"
	"time"
)

// overflowLasts is how long an overflow of the buffer counts as a failure. A file that is too slow takes some events between overflows.
const overflowLasts = time.Minute

var errOverflow = errors.New("the buffer overflowed within the last minute, because writes to the audit log are too slow or hang")

// Failure returns why events are being dropped, or nil. It does not wait for the file.
func (l *Log) Failure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.writeErr == nil && time.Since(l.overflowed) < overflowLasts {
		return errOverflow
	}
	return l.writeErr
}
