package rpc

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"
)

// A frame between nodes is: length of what follows (4 bytes, big endian), call (8 bytes), kind (1 byte), payload. A reply
// carries the call of its question. Kinds are never reused. Those from 2 to 127 are questions, which the users of this package
// define.
const (
	kindHello      byte = 1   // opens a connection, and answers that
	kindReply      byte = 128 // done; the payload depends on the question
	kindNotApplied byte = 129 // surely nothing was done; reason as text
	kindUncertain  byte = 130 // it is not known what was done; reason as text

	frameHeader = 4 + 8 + 1
	maxFrame    = 64 << 20
)

// helloTimeout bounds the time to dial a peer, and the time to exchange hellos with it.
const helloTimeout = 5 * time.Second

// frame is one frame. If it was read, its payload has memory of its own.
type frame struct {
	call    uint64
	kind    byte
	payload []byte
}

func readFrame(r *bufio.Reader) (frame, error) {
	var header [frameHeader]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return frame{}, err
	}
	size := binary.BigEndian.Uint32(header[:])
	if size < frameHeader-4 || size > maxFrame {
		return frame{}, fmt.Errorf("invalid frame size of %d bytes on a peer connection", size)
	}
	f := frame{call: binary.BigEndian.Uint64(header[4:]), kind: header[12], payload: make([]byte, size-(frameHeader-4))}
	_, err := io.ReadFull(r, f.payload)
	return f, err
}

// WriteHello writes a hello, the first frame in each direction of a connection.
func WriteHello(conn net.Conn, payload []byte) error {
	out := binary.BigEndian.AppendUint32(nil, uint32(frameHeader-4+len(payload)))
	out = binary.BigEndian.AppendUint64(out, 0)
	out = append(out, kindHello)
	out = append(out, payload...)
	_, err := conn.Write(out)
	return err
}

// ReadHello reads the payload of a hello.
func ReadHello(r *bufio.Reader) ([]byte, error) {
	f, err := readFrame(r)
	if err != nil {
		return nil, err
	}
	if f.kind != kindHello {
		return nil, fmt.Errorf("the peer did not start with a handshake (hello) frame, but with a frame of kind %d", f.kind)
	}
	return f.payload, nil
}
