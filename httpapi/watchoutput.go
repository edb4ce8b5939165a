package httpapi

import (
	"net/http"
	"sync"
	"time"

	"github.com/leasehold/leasehold/httpapi/media"
)

// stream is a watch over plain HTTP: frames one after the other, without an end.
type stream struct {
	http.ResponseWriter
	control *http.ResponseController
}

func (s stream) write(_ media.Accepted, frames []byte) error {
	_, err := s.Write(frames)
	return err
}

func (s stream) single() bool { return false }
func (s stream) flush() error { return s.control.Flush() }

// abort makes a write that is under way time out. Setting a deadline for each write would cost more than the write.
func (s stream) abort() { _ = s.control.SetWriteDeadline(time.Now()) }

// maxUnwritten is the size in bytes at which a watch writes its buffer in any case. A client that takes nothing can hold no more memory
// than this and the buffers of its connection.
const maxUnwritten = 16 << 10

// buffers are lent to watches only while they have something to write, because thousands of watches are idle at any time.
var buffers = sync.Pool{New: func() any {
	buffer := make([]byte, 0, maxUnwritten)
	return &buffer
}}

// room returns the buffer, to append a frame to; emit takes it back.
func (w *watch) room() []byte {
	if w.lent == nil {
		w.lent = buffers.Get().(*[]byte)
		w.buffer = *w.lent
	}
	return w.buffer
}

// emit takes back the buffer with one more frame, and writes it if it is full or if the output takes single frames.
func (w *watch) emit(buffer []byte) error {
	w.buffer = buffer
	w.frames++
	if !w.out.single() && len(buffer) < maxUnwritten {
		return nil
	}
	if err := w.reader.Writing(); err != nil {
		return err
	}
	defer w.reader.Written(false)
	return w.write()
}

// write sends the frames.
func (w *watch) write() error {
	err := w.out.write(w.form.Accepted, w.buffer)
	w.told.Add(float64(w.frames))
	if len(w.buffer) >= maxUnwritten {
		w.pace.wroteMuch()
	}
	if cap(w.buffer) > 4*maxUnwritten { // grown for a large object
		w.buffer = *w.lent
	}
	w.buffer, w.frames, w.flushed = w.buffer[:0], 0, false
	return err
}

// flush sends all frames to the client and gives the buffer back to the pool.
func (w *watch) flush() (err error) {
	if len(w.buffer) == 0 && w.flushed {
		return nil
	}
	if err := w.reader.Writing(); err != nil {
		return err
	}
	defer func() { w.reader.Written(err == nil) }()
	if len(w.buffer) > 0 {
		if err := w.write(); err != nil {
			return err
		}
	}
	if w.lent != nil {
		buffers.Put(w.lent)
		w.lent, w.buffer = nil, nil
	}
	w.flushed = true
	return w.out.flush()
}
