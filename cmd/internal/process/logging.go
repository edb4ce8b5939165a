package process

import (
	"io"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/httpapi/wallclock"
)

// NewLogger returns the root logger, of which each package gets a named child. It makes the process ignore SIGPIPE, so that it
// survives when the reader of its standard error exits. Control and invisible characters are escaped in both formats.
func NewLogger(out io.Writer, level, format string) hclog.Logger {
	signal.Ignore(syscall.SIGPIPE)
	writer := &logWriter{out: out, escape: escapeText}
	if format == "json" {
		writer.escape = printable.JSON
	}
	logger := hclog.New(&hclog.LoggerOptions{
		Output:     writer,
		Level:      hclog.LevelFromString(level),
		JSONFormat: format == "json",
		TimeFormat: "2006-01-02T15:04:05.000Z07:00",
		TimeFn:     wallclock.Now,
	})
	writer.tell = func(lost int) {
		logger.Warn("dropped log lines because standard error was blocked", "lines", lost)
	}
	return logger
}

// escapeText escapes an entry of a text log. hclog leaves messages, keys and invalid UTF-8 as they are, and libraries put text from
// clients there. Every line but the first is indented, as hclog does for values, so that none can pose as another entry.
func escapeText(entry []byte) string {
	var safe strings.Builder
	for line := range strings.Lines(printable.Lines(string(entry))) {
		if safe.Len() > 0 && !strings.HasPrefix(line, "  ") {
			safe.WriteString("  | ")
		}
		safe.WriteString(line)
	}
	return safe.String()
}

const (
	// logPatience is how long a log call waits for its line to be written.
	logPatience = 250 * time.Millisecond
	// maxLogWaiting is how many lines may be queued for out. Further lines are dropped.
	maxLogWaiting = 1000
)

// logWriter writes lines to out and does not block its callers for long. The reader of the log may have stopped, such as a log
// driver whose disk hangs, and Raft logs on the goroutine that takes writes. A leader that blocked there would go on sending
// heartbeats, and so lead, but take no write.
type logWriter struct {
	out    io.Writer
	escape func(entry []byte) string // each Write is one entry
	tell   func(lost int)            // called once out takes lines again

	mu      sync.Mutex // guards what follows; never held across a write
	waiting []logLine
	passing bool // pass runs
	late    bool // a call has waited in vain; until the queue is empty, no further call waits
	lost    int
}

type logLine struct {
	text   []byte
	passed chan struct{}
}

func (w *logWriter) Write(text []byte) (int, error) {
	line := logLine{[]byte(w.escape(text)), make(chan struct{})}
	w.mu.Lock()
	if len(w.waiting) >= maxLogWaiting {
		w.lost++
		w.mu.Unlock()
		return len(text), nil
	}
	w.waiting = append(w.waiting, line)
	if !w.passing {
		w.passing = true
		go w.pass()
	}
	late := w.late
	w.mu.Unlock()
	if late {
		return len(text), nil
	}
	select {
	case <-line.passed:
	case <-time.After(logPatience):
		w.mu.Lock()
		w.late = w.passing
		w.mu.Unlock()
	}
	return len(text), nil
}

// pass writes the queued lines until there are none.
func (w *logWriter) pass() {
	for {
		w.mu.Lock()
		if len(w.waiting) == 0 {
			lost := w.lost
			w.passing, w.late, w.lost = false, false, 0
			w.mu.Unlock()
			if lost > 0 {
				w.tell(lost)
			}
			return
		}
		line := w.waiting[0]
		w.waiting = w.waiting[1:]
		w.mu.Unlock()
		_, _ = w.out.Write(line.text)
		close(line.passed)
	}
}
