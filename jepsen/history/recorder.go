package history

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"time"
)

// Recorder writes a history during the run. It is safe for concurrent use. The indexes and times of its lines never decrease.
type Recorder struct {
	began  time.Time
	follow func(Event)

	mu    sync.Mutex    // guards the fields below
	out   *bufio.Writer // nil if nothing is written; never changes
	index int64
	last  int64
	err   error
}

// NewRecorder starts a history on out. If out is nil, it writes nothing. If follow is not nil, the recorder calls it with each line, in
// order. follow must return quickly, because it blocks the recorder.
func NewRecorder(out io.Writer, follow func(Event)) *Recorder {
	r := &Recorder{began: time.Now(), follow: follow}
	if out != nil {
		r.out = bufio.NewWriterSize(out, 64<<10)
	}
	return r
}

// Write writes events that a Recorder returned, in the format of a history file.
func Write(out io.Writer, events []Event) error {
	buffered := bufio.NewWriterSize(out, 64<<10)
	for i := range events {
		if err := writeLine(buffered, events[i]); err != nil {
			return fmt.Errorf("failed to write the history: %w", err)
		}
	}
	if err := buffered.Flush(); err != nil {
		return fmt.Errorf("failed to write the history: %w", err)
	}
	return nil
}

func writeLine(out *bufio.Writer, e Event) error {
	line, err := json.Marshal(e)
	if err != nil {
		return err
	}
	_, err = out.Write(append(line, '\n'))
	return err
}

// Record sets the event's index and time, writes the event, and returns it. Call it for an Invoke before the first byte is sent, and for an
// answer after the last byte was read.
func (r *Recorder) Record(e Event) Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.index++
	e.Index = r.index
	e.Time = max(time.Since(r.began).Nanoseconds(), r.last)
	r.last = e.Time
	if r.out != nil {
		if err := writeLine(r.out, e); err != nil && r.err == nil {
			r.err = fmt.Errorf("failed to write the history: %w", err)
		}
	}
	if r.follow != nil {
		r.follow(e)
	}
	return e
}

// Now returns the time on the history's clock, in nanoseconds.
func (r *Recorder) Now() int64 { return time.Since(r.began).Nanoseconds() }

// Flush writes the buffered lines and returns the first error of any write. A run calls it every second, so that a crash of the harness
// loses little.
func (r *Recorder) Flush() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.out == nil {
		return nil
	}
	if err := r.out.Flush(); err != nil && r.err == nil {
		r.err = fmt.Errorf("failed to write the history: %w", err)
	}
	return r.err
}
