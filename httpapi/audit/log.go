package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
)

// maxPending bounds the events that wait to be written, in bytes. A busy node fills it in some seconds.
const maxPending = 16 << 20

// maxWrite bounds one write, in bytes, so that a file is rotated close to its maximum size.
const maxWrite = 256 << 10

// Log writes events to a file that may be slow. If too many events wait, further ones are dropped and counted, as in
// kube-apiserver's batch mode: a hanging disk must not cost any client its lock.
type Log struct {
	out    io.WriteCloser
	logger hclog.Logger
	wake   chan struct{} // capacity 1: something is pending

	events, dropped prometheus.Counter
	limit           int

	torn bool // the file ends within a line; only Run uses it

	mu         sync.Mutex // guards what follows; never held across a write
	pending    []byte     // whole lines
	closed     bool
	writeErr   error     // of the last write of any lines
	overflowed time.Time // when an event last did not fit into pending
}

// NewLog returns a Log that writes whole lines to out. Nothing is written before Run.
func NewLog(out io.WriteCloser, logger hclog.Logger) *Log {
	return &Log{
		out: out, logger: logger, wake: make(chan struct{}, 1), limit: maxPending,
		events: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "leasehold_audit_events_total", Help: "Audit events generated, including those that were dropped.",
		}),
		dropped: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "leasehold_audit_dropped_total", Help: "Audit events dropped because writing the file was too slow or failed.",
		}),
	}
}

// Record queues an event. It does not wait for the file.
func (l *Log) Record(e *Event) {
	line, err := json.Marshal(e)
	l.events.Inc()
	if err != nil { // cannot happen: an event has only plain structs of strings
		l.dropped.Inc()
		return
	}
	line = escape(line)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || len(l.pending)+len(line)+1 > l.limit {
		l.dropped.Inc()
		l.overflowed = time.Now()
		return
	}
	l.pending = append(append(l.pending, line...), '\n')
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// escape replaces the unprintable characters that encoding/json leaves in strings, such as U+009B, which terminals obey, and those that
// reverse the direction of text. The JSON value stays the same.
func escape(line []byte) []byte {
	if !slices.ContainsFunc(line, func(b byte) bool { return b > '~' }) {
		return line
	}
	safe := make([]byte, 0, len(line))
	for _, r := range string(line) {
		if unicode.IsPrint(r) {
			safe = utf8.AppendRune(safe, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			safe = fmt.Appendf(safe, `\u%04x`, unit)
		}
	}
	return safe
}

// Run writes events until ctx ends. Then it writes the pending ones and closes the file. Call it once.
func (l *Log) Run(ctx context.Context) {
	var complained time.Time
	failing := false
	for ended := false; !ended; {
		select {
		case <-l.wake:
		case <-ctx.Done():
			ended = true
		}
		l.mu.Lock()
		lines := l.pending
		l.pending, l.closed = nil, ended
		l.mu.Unlock()
		err := l.write(lines)
		switch {
		case err != nil && time.Since(complained) >= time.Minute:
			complained = time.Now()
			l.logger.Error("failed to write the audit log; events are dropped until you free space or fix the disk", "error", err)
		case err == nil && len(lines) > 0 && failing:
			l.logger.Info("resumed writing the audit log")
		}
		if len(lines) > 0 {
			failing = err != nil
			l.mu.Lock()
			l.writeErr = err
			l.mu.Unlock()
		}
	}
	if err := l.out.Close(); err != nil {
		l.logger.Error("failed to close the audit log", "error", err)
	}
}

// write continues after an error, since the next file may not have the same fault. It returns the last error.
func (l *Log) write(lines []byte) (failure error) {
	for len(lines) > 0 {
		end := len(lines)
		if end > maxWrite {
			if end = bytes.LastIndexByte(lines[:maxWrite], '\n') + 1; end == 0 {
				end = bytes.IndexByte(lines, '\n') + 1 // one line that is longer
			}
		}
		if err := l.writeLines(lines[:end]); err != nil {
			failure = err
		}
		lines = lines[end:]
	}
	return failure
}

// writeLines counts lines as dropped that are not complete in the file. A full disk may leave a part of a line. writeLines ends
// that line before it writes the next, so that no other line is damaged.
func (l *Log) writeLines(lines []byte) error {
	if l.torn {
		if _, err := l.out.Write([]byte{'\n'}); err != nil {
			l.drop(lines)
			return err
		}
		l.torn = false
	}
	n, err := l.out.Write(lines)
	if err == nil {
		return nil
	}
	whole := bytes.LastIndexByte(lines[:n], '\n') + 1
	l.torn = n > whole
	l.drop(lines[whole:])
	return err
}

func (l *Log) drop(lines []byte) { l.dropped.Add(float64(bytes.Count(lines, []byte{'\n'}))) }

// Describe implements prometheus.Collector.
func (l *Log) Describe(descs chan<- *prometheus.Desc) {
	l.events.Describe(descs)
	l.dropped.Describe(descs)
}

// Collect implements prometheus.Collector.
func (l *Log) Collect(metrics chan<- prometheus.Metric) {
	l.events.Collect(metrics)
	l.dropped.Collect(metrics)
}
