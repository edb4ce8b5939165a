package sim

import (
	"io"
	"sync"

	"github.com/leasehold/leasehold/jepsen/history"
)

// Remains are the history and the logs of a bubble. Keep those of a failure, because another run of its seed is only similar.
type Remains struct {
	events []history.Event
	logs   *logTail
}

// WriteHistory writes the lines of the history.
func (r Remains) WriteHistory(out io.Writer) error { return history.Write(out, r.events) }

// WriteLogs writes the nodes' logs. Their times are simulated, and start in the year 2000.
func (r Remains) WriteLogs(out io.Writer) error { return r.logs.write(out) }

// logTailSize is how many bytes of logs are kept at least. At most twice as many are kept. An hour makes about one MiB.
const logTailSize = 32 << 20

// logTail keeps the end of what is written to it.
type logTail struct {
	mu            sync.Mutex // guards what follows
	former, lines []byte
}

// Write implements io.Writer. It never fails.
func (l *logTail) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.lines)+len(line) > logTailSize {
		l.former, l.lines = l.lines, nil
	}
	l.lines = append(l.lines, line...)
	return len(line), nil
}

func (l *logTail) write(out io.Writer) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, part := range [][]byte{l.former, l.lines} {
		if _, err := out.Write(part); err != nil {
			return err
		}
	}
	return nil
}
