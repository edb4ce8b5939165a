package jepsen

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
)

// progress counts what happens, and shows the counts in one line that it overwrites.
type progress struct {
	out   io.Writer
	live  bool // out is a terminal, where a line can be overwritten
	limit time.Duration

	mu      sync.Mutex           // guards what follows
	began   time.Time            // when the time limit began to count; zero before
	step    string               // what the run does after the time limit
	ended   map[history.Type]int // operations by outcome
	open    int
	active  []string // active faults, in the order in which they began
	faults  int
	leader  string
	epoch   uint64
	term    uint64
	streams map[string]bool // processes with a watch, whose answer does not count as that of an operation
}

func newProgress(out io.Writer, live bool, limit time.Duration) *progress {
	return &progress{out: out, live: live, step: "healing the remaining faults", limit: limit, ended: make(map[history.Type]int), streams: make(map[string]bool)}
}

// follow counts the next line of the history.
func (p *progress) follow(e history.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e.Type {
	case history.Invoke:
		if e.F == history.Watch {
			p.streams[e.Process] = true
		} else {
			p.open++
		}
	case history.OK, history.Fail, history.Info:
		if p.streams[e.Process] {
			if e.Type != history.OK {
				delete(p.streams, e.Process)
			}
			return
		}
		p.open--
		p.ended[e.Type]++
	case history.End:
		delete(p.streams, e.Process)
	case history.Start:
		p.faults++
		p.active = append(p.active, e.Fault.Name)
	case history.Stop:
		p.active = slices.DeleteFunc(p.active, func(name string) bool { return name == e.Fault.Name })
	case history.Probe:
		if s := e.Sample; s != nil && s.Role == "leader" && (s.Epoch > p.epoch || s.Epoch == p.epoch && s.Term >= p.term) {
			p.leader, p.epoch, p.term = e.Node, s.Epoch, s.Term
		}
	}
}

// say announces the next step of the run.
func (p *progress) say(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.write(fmt.Sprintf(format, args...) + "\n")
}

// begin starts the time limit.
func (p *progress) begin() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.began = time.Now()
}

// enter names what the run does from now on, once the time limit is over.
func (p *progress) enter(step string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.step = step
}

// clock says how far the run is. It counts towards the limit only while the limit applies.
func (p *progress) clock(now time.Time) string {
	switch passed := now.Sub(p.began); {
	case p.began.IsZero():
		return "warming up"
	case passed <= p.limit:
		return fmt.Sprintf("%4.0f of %.0f s", passed.Seconds(), p.limit.Seconds())
	default:
		return fmt.Sprintf("%4.0f s, %s", passed.Seconds(), p.step)
	}
}

// tick writes the current counts.
func (p *progress) tick() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.write(fmt.Sprintf("%s  requests: %d ok, %d rejected, %d outcome unknown, %d in flight, %d watches  leader %s (term %d)  faults so far %d, active: %s",
		p.clock(time.Now()), p.ended[history.OK], p.ended[history.Fail], p.ended[history.Info], p.open,
		len(p.streams), cmp.Or(p.leader, "?"), p.term, p.faults, cmp.Or(strings.Join(p.active, " "), "none")))
}

func (p *progress) write(line string) {
	if p.live {
		fmt.Fprintf(p.out, "\r\x1b[K%s", line)
		return
	}
	fmt.Fprintf(p.out, "%s\n", strings.TrimSuffix(line, "\n"))
}
