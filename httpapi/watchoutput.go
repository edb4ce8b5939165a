package httpapi

import (
	"net/http"
	"sync"
	"time"

	"github.com/leasehold/leasehold/httpapi/media"
)

// httpTransport is the watchTransport for plain HTTP. It writes the frames consecutively to the response body.
type httpTransport struct {
	http.ResponseWriter
	control *http.ResponseController
}

func (s httpTransport) write(_ media.Accepted, frames []byte) error {
	_, err := s.Write(frames)
	return err
}

func (s httpTransport) oneFramePerWrite() bool { return false }
func (s httpTransport) flush() error           { return s.control.Flush() }

// abort makes a blocked write time out. Writes have no deadline of their own, because setting one would cost more than the write itself.
func (s httpTransport) abort() { _ = s.control.SetWriteDeadline(time.Now()) }

// maxBufferedBytes is the buffer size at which a watch writes without waiting for more events. It bounds the memory that a stalled client
// can pin, apart from the connection's own buffers.
const maxBufferedBytes = 16 << 10

// buffers is a pool of frame buffers. A watch takes one only while it has something to write, because thousands of watches are usually idle.
var buffers = sync.Pool{New: func() any {
	buffer := make([]byte, 0, maxBufferedBytes)
	return &buffer
}}

// frameBuffer returns the watch's buffer. The caller appends one frame and passes the result to commitFrame.
func (w *watch) frameBuffer() []byte {
	if w.pooledBuffer == nil {
		w.pooledBuffer = buffers.Get().(*[]byte)
		w.buffer = *w.pooledBuffer
	}
	return w.buffer
}

// commitFrame saves buffer, which is frameBuffer() plus one frame. It writes the buffer out if it is full, or if the transport takes one frame per write.
func (w *watch) commitFrame(buffer []byte) error {
	w.buffer = buffer
	w.frames++
	if !w.out.oneFramePerWrite() && len(buffer) < maxBufferedBytes {
		return nil
	}
	if err := w.reader.Writing(); err != nil {
		return err
	}
	defer w.reader.Written(false)
	return w.write()
}

// write passes the buffered frames to the transport and empties the buffer.
func (w *watch) write() error {
	err := w.out.write(w.format.Accepted, w.buffer)
	w.eventsSent.Add(float64(w.frames))
	if len(w.buffer) >= maxBufferedBytes {
		w.throttle.requireCPUSeat()
	}
	if cap(w.buffer) > 4*maxBufferedBytes { // drop a buffer that has grown for a large object
		w.buffer = *w.pooledBuffer
	}
	w.buffer, w.frames, w.flushed = w.buffer[:0], 0, false
	return err
}

// flush sends all frames to the client and returns the buffer to the pool.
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
	if w.pooledBuffer != nil {
		buffers.Put(w.pooledBuffer)
		w.pooledBuffer, w.buffer = nil, nil
	}
	w.flushed = true
	return w.out.flush()
}
