package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// ErrSnapshot says that a snapshot is torn, damaged or of a version not known here.
var ErrSnapshot = errors.New("snapshot is truncated, corrupt or of an unknown version")

// A snapshot is snapshotMagic, a byte with the feature level of the writer's cluster, and then blocks. A block is the length and the
// checksum of its payload, four bytes each, and the payload. The checksum covers the block's number and the payload. An empty block ends
// the snapshot, so that a reader notices if the end is missing. A record never spans blocks.
var snapshotMagic = []byte("LEASEFSM")

const (
	blockBytes    = 64 << 10  // a block is written once it holds this much
	maxBlockBytes = 256 << 20 // a reader rejects a longer one: a damaged length must not make it allocate all memory
)

// castagnoli is the polynomial for which processors have an instruction.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// blockWriter gathers records into blocks. For each record, the caller appends it to buffer and calls next.
type blockWriter struct {
	to     io.Writer
	number uint64
	buffer []byte // room for the block's head, then records
	err    error  // of the first write that failed; nothing is written after it
}

const blockHead = 8

func newBlockWriter(to io.Writer, level uint64) (*blockWriter, error) {
	if _, err := to.Write(append(bytes.Clone(snapshotMagic), byte(level))); err != nil {
		return nil, err
	}
	return &blockWriter{to: to, buffer: make([]byte, blockHead, blockBytes+blockBytes/4)}, nil
}

// next ends a record. It returns false once a write has failed.
func (w *blockWriter) next() bool {
	if len(w.buffer) >= blockBytes {
		w.flush()
	}
	return w.err == nil
}

// end writes what is left and the block that ends the snapshot.
func (w *blockWriter) end() error {
	if len(w.buffer) > blockHead {
		w.flush()
	}
	w.flush()
	return w.err
}

func (w *blockWriter) flush() {
	payload := w.buffer[blockHead:]
	binary.LittleEndian.PutUint32(w.buffer, uint32(len(payload)))
	binary.LittleEndian.PutUint32(w.buffer[4:], checksum(w.number, payload))
	if w.err == nil {
		_, w.err = w.to.Write(w.buffer)
	}
	w.number++
	w.buffer = w.buffer[:blockHead]
}

func checksum(number uint64, payload []byte) uint32 {
	var head [8]byte
	binary.LittleEndian.PutUint64(head[:], number)
	return crc32.Update(crc32.Checksum(head[:], castagnoli), castagnoli, payload)
}

// blockReader returns the records of a snapshot. It checks each block before it returns a record from it.
type blockReader struct {
	from   io.Reader
	level  byte // feature level of the writer's cluster: which fields there are
	number uint64
	cursor cursor // over the present block; each block gets memory of its own
}

func newBlockReader(from io.Reader) (*blockReader, error) {
	magic := make([]byte, len(snapshotMagic)+1)
	if _, err := io.ReadFull(from, magic); err != nil {
		return nil, torn("beginning", err)
	}
	magic, level := magic[:len(snapshotMagic)], magic[len(snapshotMagic)]
	switch {
	case !bytes.Equal(magic, snapshotMagic), level == 0:
		return nil, fmt.Errorf("begins with %q, not with %q: %w", magic, snapshotMagic, ErrSnapshot)
	case level > LevelNewest:
		return nil, fmt.Errorf("requires feature level %d, but this version supports up to %d: use a version at least as new as the one that wrote it: %w",
			level, LevelNewest, ErrSnapshot)
	}
	return &blockReader{from: from, level: level}, nil
}

// record returns the cursor at the beginning of the next record.
func (r *blockReader) record() (*cursor, error) {
	if len(r.cursor.data) == 0 {
		if err := r.next(); err != nil {
			return nil, err
		}
		if len(r.cursor.data) == 0 {
			return nil, fmt.Errorf("block %d: unexpected end of data: %w", r.number, ErrSnapshot)
		}
	}
	return &r.cursor, nil
}

// end checks that all records were read and that the snapshot ends here.
func (r *blockReader) end() error {
	if len(r.cursor.data) > 0 {
		return fmt.Errorf("block %d: more records than the header declares: %w", r.number, ErrSnapshot)
	}
	if err := r.next(); err != nil {
		return err
	}
	if len(r.cursor.data) > 0 {
		return fmt.Errorf("block %d: more records than the header declares: %w", r.number, ErrSnapshot)
	}
	if n, _ := io.ReadFull(r.from, make([]byte, 1)); n > 0 {
		return fmt.Errorf("unexpected trailing data: %w", ErrSnapshot)
	}
	return nil
}

func (r *blockReader) next() error {
	where := fmt.Sprintf("block %d", r.number)
	var head [blockHead]byte
	if _, err := io.ReadFull(r.from, head[:]); err != nil {
		return torn(where, err)
	}
	length := binary.LittleEndian.Uint32(head[:])
	if length > maxBlockBytes {
		return fmt.Errorf("%s: length %d: %w", where, length, ErrSnapshot)
	}
	payload := make([]byte, length)
	if _, err := io.ReadFull(r.from, payload); err != nil {
		return torn(where, err)
	}
	if binary.LittleEndian.Uint32(head[4:]) != checksum(r.number, payload) {
		return fmt.Errorf("%s: checksum does not match: %w", where, ErrSnapshot)
	}
	r.cursor = cursor{data: payload}
	r.number++
	return nil
}

// torn returns an error that wraps ErrSnapshot if a snapshot ends too early, and else err: the snapshot may be whole
// but cannot be read at present.
func torn(where string, err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%s: truncated: %w", where, ErrSnapshot)
	}
	return fmt.Errorf("%s: %w", where, err)
}
