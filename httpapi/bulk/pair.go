package bulk

import (
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// smallBody is the largest body whose header waits for it, in bytes.
	smallBody = 2 << 10
	// holdAtMost bounds that wait. Flow control or a reset of the stream can keep the body from following.
	holdAtMost = 5 * time.Millisecond
)

var pairBuffers = sync.Pool{New: func() any { return new([2 * smallBody]byte) }}

// pair joins the records with the header and the body of a small HTTP/2 response in one write. It never changes the order of bytes. With
// concurrent streams the held record may be another one; that only waits for the header.
type pair struct {
	body atomic.Int64 // bytes of a body that is about to be written; the next write takes the value

	mu    sync.Mutex // guards what follows, and orders the writes; a write deadline or Close ends a write that holds it
	held  []byte     // in a pooled buffer, or nil
	timer *time.Timer
}

func (p *pair) write(to net.Conn, record []byte) (int, error) {
	body := p.body.Swap(0)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.held != nil:
		p.timer.Stop()
		if err := p.flush(to, record); err != nil {
			return 0, err
		}
	case int64(len(record)) >= body: // nothing is expected, or the record may contain it
		return to.Write(record)
	default:
		p.hold(to, record)
	}
	return len(record), nil
}

func (p *pair) hold(to net.Conn, record []byte) {
	p.held = append(pairBuffers.Get().(*[2 * smallBody]byte)[:0], record...)
	if p.timer != nil {
		p.timer.Reset(holdAtMost)
		return
	}
	p.timer = time.AfterFunc(holdAtMost, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.held != nil {
			_ = p.flush(to, nil) // it has closed the connection
		}
	})
}

// flush writes the held record and the next one. After an error it closes the connection: TLS takes the held record as sent.
func (p *pair) flush(to net.Conn, next []byte) error {
	_, err := to.Write(append(p.held, next...))
	pairBuffers.Put((*[2 * smallBody]byte)(p.held[:2*smallBody]))
	p.held = nil
	if err != nil {
		to.Close()
	}
	return err
}
