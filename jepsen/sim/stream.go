package sim

import (
	"cmp"
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

// stream is one direction of a connection. It carries bytes in order over a link, and has at most one reader and one writer at a time.
type stream struct {
	link *link

	mu       sync.Mutex // guards what follows; never held while waiting
	packets  []packet   // on their way
	bytes    int        // in packets
	ended    bool       // the last packet carries the end
	shut     bool       // the reader has closed its side
	broken   error      // the error that both sides get at once
	silent   bool       // a side lost power: nothing arrives, and what is written is lost
	waiting  bool       // the reader waits
	read     deadline
	write    deadline
	alarm    *time.Timer   // wakes the reader when the first packet is due, and at its deadline
	readable chan struct{} // holds one signal for the reader
	writable chan struct{} // holds one signal for the writer
}

// packet is the data of one write, or the end of the stream.
type packet struct {
	data      []byte
	end       error // nil for data
	sent, due time.Time
}

// window is the number of bytes on their way from which on a writer waits.
const window = 64 << 10

// narrowWindow replaces window on a narrow link, where data piles up in socket buffers and proxies.
const narrowWindow = 4 << 20

func newStream(l *link) *stream {
	s := &stream{link: l, readable: make(chan struct{}, 1), writable: make(chan struct{}, 1), alarm: time.NewTimer(time.Hour)}
	s.alarm.Stop()
	return s
}

// setAlarm sets the alarm to a time, or stops it if the time is zero. The caller holds mu.
func (s *stream) setAlarm(at time.Time) {
	if at.IsZero() {
		s.alarm.Stop()
		return
	}
	s.alarm.Reset(time.Until(at))
}

// deadline is the deadline of one side of a stream. Zero means none.
type deadline struct{ at time.Time }

func (d deadline) passed(now time.Time) bool { return !d.at.IsZero() && !now.Before(d.at) }

// sooner returns the earlier of the deadline and another time. Zero means never.
func (d deadline) sooner(at time.Time) time.Time {
	if at.IsZero() || !d.at.IsZero() && d.at.Before(at) {
		return d.at
	}
	return at
}

func signal(signals chan struct{}) {
	select {
	case signals <- struct{}{}:
	default:
	}
}

// Read returns data that has arrived, and waits if there is none.
func (s *stream) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		now := time.Now()
		var wake time.Time
		var changed <-chan struct{}
		switch {
		case s.broken != nil:
			return 0, s.broken
		case s.shut:
			return 0, net.ErrClosed
		case s.read.passed(now):
			return 0, os.ErrDeadlineExceeded
		case len(s.packets) > 0 && !s.silent:
			wake, changed = s.link.arrives(s.packets[0].sent, s.packets[0].due)
			if !wake.IsZero() && !wake.After(now) {
				return s.take(p)
			}
		}
		s.setAlarm(s.read.sooner(wake))
		s.waiting = true
		s.mu.Unlock()
		select {
		case <-s.readable:
		case <-changed:
		case <-s.alarm.C:
		}
		s.mu.Lock()
		s.waiting = false
	}
}

// take reads from the first packet. The caller holds mu.
func (s *stream) take(p []byte) (int, error) {
	first := &s.packets[0]
	if first.end != nil {
		return 0, first.end // it stays the first packet
	}
	n := copy(p, first.data)
	first.data = first.data[n:]
	if len(first.data) == 0 {
		s.packets[0] = packet{}
		s.packets = s.packets[1:]
	}
	if s.bytes >= window {
		signal(s.writable)
	}
	s.bytes -= n
	return n, nil
}

// Write sends p. It waits while too many bytes are on their way.
func (s *stream) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		switch now := time.Now(); {
		case s.broken != nil:
			return 0, s.broken
		case s.ended:
			return 0, net.ErrClosed
		case s.write.passed(now):
			return 0, os.ErrDeadlineExceeded
		case s.silent || s.shut && s.link.stuck():
			return len(p), nil
		case s.shut:
			return 0, errReset
		case s.bytes < window, s.bytes < narrowWindow && s.link.rate.Load() > 0:
			s.send(now, packet{data: slices.Clone(p)})
			if s.link.resets() {
				s.broken = errReset
				signal(s.readable)
			}
			return len(p), nil
		}
		timeout := timerAt(s.write.at)
		s.mu.Unlock()
		select {
		case <-s.writable:
		case <-timeout:
		}
		s.mu.Lock()
	}
}

// send adds a packet. A reader that waits wakes when the packet is due, and not before. The caller holds mu.
func (s *stream) send(now time.Time, p packet) {
	p.sent, p.due = now, s.link.due(now)
	if n := len(s.packets); n > 0 && p.due.Before(s.packets[n-1].due) {
		p.due = s.packets[n-1].due
	}
	if rate := s.link.rate.Load(); rate > 0 {
		p.due = p.due.Add(time.Duration(len(p.data)) * time.Second / time.Duration(rate))
	}
	s.packets = append(s.packets, p)
	s.bytes += len(p.data)
	if len(s.packets) == 1 {
		s.setAlarm(s.read.sooner(p.due))
	}
}

// change changes the stream's state, and wakes both sides.
func (s *stream) change(apply func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	apply()
	signal(s.readable)
	signal(s.writable)
}

// end tells the reader, after all data, that the stream has ended: with io.EOF, or with the error that broke it.
func (s *stream) end(reason error) {
	s.change(func() {
		if !s.ended && !s.silent {
			s.send(time.Now(), packet{end: reason})
		}
		s.ended = true
	})
}

// shutDown closes the reader's side. The writer notices it at its next write.
func (s *stream) shutDown() { s.change(func() { s.shut = true }) }

// fail breaks the stream for both sides at once. Data on its way is lost.
func (s *stream) fail(reason error) { s.change(func() { s.broken = cmp.Or(s.broken, reason) }) }

// silence stops the stream, and tells neither side.
func (s *stream) silence() { s.change(func() { s.silent = true }) }

// reset ends a silence. Data on its way is lost, and the reader gets a reset.
func (s *stream) reset() {
	s.change(func() {
		s.silent, s.ended, s.packets, s.bytes = false, true, nil, 0
		s.send(time.Now(), packet{end: errReset})
	})
}

func (s *stream) setReadDeadline(t time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.read.at = t; s.waiting {
		signal(s.readable)
	}
}

// setWriteDeadline does not wake the reader, because Raft sets a deadline for each call.
func (s *stream) setWriteDeadline(t time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.write.at = t
	signal(s.writable)
}
