package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// disk is a file on a disk that has room bytes left.
type disk struct {
	mu     sync.Mutex
	text   bytes.Buffer
	room   int
	closed bool
}

func (d *disk) Write(data []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := min(len(data), d.room)
	d.text.Write(data[:n])
	d.room -= n
	if n < len(data) {
		return n, syscall.ENOSPC
	}
	return n, nil
}

func (d *disk) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	return nil
}

func event(name string) *Event {
	return &Event{Level: "Metadata", ObjectRef: &ObjectReference{Name: name}}
}

// names returns the names in the events of a file, and the number of lines that are no event.
func names(t *testing.T, text string) (names []string, broken int) {
	t.Helper()
	for line := range strings.Lines(text) {
		var e Event
		if json.Unmarshal([]byte(line), &e) != nil {
			broken++
			continue
		}
		names = append(names, e.ObjectRef.Name)
	}
	return names, broken
}

// count returns the value of a counter of the log.
func count(t *testing.T, log *Log, name string) float64 {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	require.NoError(t, registry.Register(log))
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, family := range families {
		if family.GetName() == name {
			return family.GetMetric()[0].GetCounter().GetValue()
		}
	}
	t.Fatalf("no metric %s", name)
	return 0
}

// run runs a log until stop is called, which returns when all is written.
func run(log *Log) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { log.Run(ctx) })
	return func() { cancel(); running.Wait() }
}

func TestAStopWritesWhatIsPendingAndClosesTheFile(t *testing.T) {
	file := &disk{room: 1 << 30}
	log := NewLog(file, hclog.NewNullLogger())
	var want []string
	for i := range 5000 { // more than one write takes
		want = append(want, fmt.Sprintf("%d-%s", i, strings.Repeat("x", 100)))
		log.Record(event(want[i]))
	}
	run(log)()
	got, broken := names(t, file.text.String())
	assert.Equal(t, want, got)
	assert.Zero(t, broken)
	assert.True(t, file.closed)

	log.Record(event("too late"))
	assert.EqualValues(t, 5001, count(t, log, "leasehold_audit_events_total"))
	assert.EqualValues(t, 1, count(t, log, "leasehold_audit_dropped_total"))
}

// TestAFullDiskCostsTheEventsThatDoNotFit fills the disk at several points of a line. Events after that must be readable, and lost
// events must be counted.
func TestAFullDiskCostsTheEventsThatDoNotFit(t *testing.T) {
	log := NewLog(nil, hclog.NewNullLogger())
	line, err := json.Marshal(event("0"))
	require.NoError(t, err)
	size := len(line) + 1
	lines := func(names ...string) []byte {
		var text []byte
		for _, name := range names {
			line, err := json.Marshal(event(name))
			require.NoError(t, err)
			text = append(append(text, line...), '\n')
		}
		return text
	}
	for _, c := range []struct {
		name    string
		room    int // bytes
		dropped int
		whole   []string
		broken  int
	}{
		{"within a line", 2*size + size/2, 2, []string{"0", "1", "5"}, 1},
		{"between lines", 2 * size, 2, []string{"0", "1", "5"}, 0},
		{"before the end of a line", 3*size - 1, 2, []string{"0", "1", "2", "5"}, 0}, // the line end is written later, when the line is already counted as dropped
		{"at once", 0, 4, []string{"5"}, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			file := &disk{room: c.room}
			log.out, log.torn = file, false
			before := count(t, log, "leasehold_audit_dropped_total")
			require.ErrorIs(t, log.write(lines("0", "1", "2", "3")), syscall.ENOSPC)
			assert.EqualValues(t, c.dropped, count(t, log, "leasehold_audit_dropped_total")-before)
			require.ErrorIs(t, log.write(lines("4")), syscall.ENOSPC, "full still")
			file.room = 1 << 20
			require.NoError(t, log.write(lines("5")))
			got, broken := names(t, file.text.String())
			assert.Equal(t, c.whole, got)
			assert.Equal(t, c.broken, broken)
			assert.EqualValues(t, c.dropped+1, count(t, log, "leasehold_audit_dropped_total")-before)
		})
	}
}

// TestAFileThatCannotBeWrittenIsToldOnce writes to a device that is always full.
func TestAFileThatCannotBeWrittenIsToldOnce(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip(err)
	}
	var told lockedBuffer
	log := NewLog(full, hclog.New(&hclog.LoggerOptions{Output: &told}))
	stop := run(log)
	for i := range 100 {
		log.Record(event(fmt.Sprint(i)))
		require.Eventually(t, func() bool { return count(t, log, "leasehold_audit_dropped_total") == float64(i+1) }, 30*time.Second, time.Millisecond)
	}
	stop()
	assert.Equal(t, 1, strings.Count(told.String(), "failed to write the audit log"), told.String())
	assert.Contains(t, told.String(), "no space left on device")
}

func TestThatEventsAreWrittenAgainIsTold(t *testing.T) {
	var told lockedBuffer
	file := &disk{}
	log := NewLog(file, hclog.New(&hclog.LoggerOptions{Output: &told}))
	stop := run(log)
	log.Record(event("lost"))
	require.Eventually(t, func() bool { return count(t, log, "leasehold_audit_dropped_total") == 1 }, 30*time.Second, time.Millisecond)
	file.mu.Lock()
	file.room = 1 << 20
	file.mu.Unlock()
	for range 3 {
		log.Record(event("kept"))
	}
	stop()
	assert.Equal(t, 1, strings.Count(told.String(), "resumed writing"), told.String())
}

func TestEventsThatFindTooManyBeforeThemAreDropped(t *testing.T) {
	file := &disk{room: 1 << 30}
	log := NewLog(file, hclog.NewNullLogger())
	log.limit = 1 << 10
	for i := range 100 {
		log.Record(event(fmt.Sprint(i)))
	}
	dropped := count(t, log, "leasehold_audit_dropped_total")
	assert.Positive(t, dropped)
	assert.LessOrEqual(t, len(log.pending), log.limit)
	run(log)()
	got, _ := names(t, file.text.String())
	assert.EqualValues(t, 100, float64(len(got))+dropped)
}

func TestOneWriteIsNoLongerThanARotationMayBeLate(t *testing.T) {
	var sizes []int
	log := NewLog(writeTo(func(data []byte) { sizes = append(sizes, len(data)) }), hclog.NewNullLogger())
	line := append(bytes.Repeat([]byte{'x'}, 1000), '\n')
	long := append(bytes.Repeat([]byte{'y'}, maxWrite+10), '\n')
	require.NoError(t, log.write(append(bytes.Repeat(line, 1000), long...)))
	total := 0
	for _, size := range sizes {
		total += size
		if size != len(long) {
			assert.LessOrEqual(t, size, maxWrite)
			assert.Zero(t, size%len(line), "lines are whole")
		}
	}
	assert.Equal(t, 1000*len(line)+len(long), total)
}

func TestAFileThatCannotBeClosedIsTold(t *testing.T) {
	var told bytes.Buffer
	run(NewLog(unclosable{io.Discard}, hclog.New(&hclog.LoggerOptions{Output: &told})))()
	assert.Contains(t, told.String(), "input/output error")
}

type unclosable struct{ io.Writer }

func (unclosable) Close() error { return errors.New("input/output error") }

type writeTo func(data []byte)

func (w writeTo) Write(data []byte) (int, error) { w(data); return len(data), nil }
func (writeTo) Close() error                     { return nil }

// lockedBuffer is written by one goroutine and read by another.
type lockedBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *lockedBuffer) Write(data []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(data)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func TestUnprintableCharactersAreEscapedAndKeepTheirValue(t *testing.T) {
	for name, want := range map[string]string{
		"\x1b": `\u001b`, "\x7f": `\u007f`, "ü\u009b2J": `ü\u009b2J`, "\u0085\u202e\u2066": `\u0085\u202e\u2066`,
		"\\\u009b": `\\\u009b`, "\U000e0001": `\udb40\udc01`, "\x9b": `\ufffd`,
	} {
		out := &disk{room: 1 << 20}
		log := NewLog(out, hclog.NewNullLogger())
		log.Record(event(name))
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		log.Run(ctx)
		assert.Contains(t, out.text.String(), `"name":"`+want+`"`)
		read, _ := names(t, out.text.String())
		assert.Equal(t, []string{strings.ToValidUTF8(name, "\ufffd")}, read)
	}
}
