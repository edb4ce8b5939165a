package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// ErrSnapshot means that a snapshot is truncated or corrupt, or has a format that this version does not support.
var ErrSnapshot = errors.New("snapshot is truncated, corrupt or of an unknown version")

// A snapshot consists of snapshotMagic, one byte with the cluster's feature level, and a sequence of blocks. Each block has a 4-byte
// payload length, a 4-byte checksum and the payload. The checksum covers the block's sequence number and the payload. An empty block
// terminates the snapshot, so that a reader can detect truncation. A record never spans blocks.
var snapshotMagic = []byte("LEASEFSM")

const (
	blockBytes    = 64 << 10  // a block is flushed once it reaches this size
	maxBlockBytes = 256 << 20 // readers reject longer blocks, so that a corrupt length cannot exhaust memory
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// blockWriter packs records into blocks. The caller appends each record to buffer and then calls endRecord.
type blockWriter struct {
	out         io.Writer
	blockNumber uint64
	buffer      []byte // space for the block header, followed by the records
	err         error  // the first write error; nothing is written after it
}

const blockHeaderSize = 8

func newBlockWriter(to io.Writer, level uint64) (*blockWriter, error) {
	if _, err := to.Write(append(bytes.Clone(snapshotMagic), byte(level))); err != nil {
		return nil, err
	}
	return &blockWriter{out: to, buffer: make([]byte, blockHeaderSize, blockBytes+blockBytes/4)}, nil
}

// endRecord flushes the block if it is full. It returns false once a write has failed.
func (w *blockWriter) endRecord() bool {
	if len(w.buffer) >= blockBytes {
		w.flush()
	}
	return w.err == nil
}

// finish writes the buffered records and the empty block that terminates the snapshot.
func (w *blockWriter) finish() error {
	if len(w.buffer) > blockHeaderSize {
		w.flush()
	}
	w.flush()
	return w.err
}

func (w *blockWriter) flush() {
	payload := w.buffer[blockHeaderSize:]
	binary.LittleEndian.PutUint32(w.buffer, uint32(len(payload)))
	binary.LittleEndian.PutUint32(w.buffer[4:], checksum(w.blockNumber, payload))
	if w.err == nil {
		_, w.err = w.out.Write(w.buffer)
	}
	w.blockNumber++
	w.buffer = w.buffer[:blockHeaderSize]
}

func checksum(blockNumber uint64, payload []byte) uint32 {
	var header [8]byte
	binary.LittleEndian.PutUint64(header[:], blockNumber)
	return crc32.Update(crc32.Checksum(header[:], castagnoli), castagnoli, payload)
}

// blockReader reads the records of a snapshot. It verifies a block's checksum before it returns any record from that block.
type blockReader struct {
	in          io.Reader
	level       byte // the snapshot's feature level, which determines the fields that are present
	blockNumber uint64
	cursor      cursor // reads the current block; each block gets a new buffer, so decoded values stay valid
}

func newBlockReader(from io.Reader) (*blockReader, error) {
	magic := make([]byte, len(snapshotMagic)+1)
	if _, err := io.ReadFull(from, magic); err != nil {
		return nil, readError("header", err)
	}
	magic, level := magic[:len(snapshotMagic)], magic[len(snapshotMagic)]
	switch {
	case !bytes.Equal(magic, snapshotMagic), level == 0:
		return nil, fmt.Errorf("invalid header: got %q, expected %q followed by a nonzero format version: %w", magic, snapshotMagic, ErrSnapshot)
	case level > LevelNewest:
		return nil, fmt.Errorf("%w: the snapshot requires feature level (data format version) %d, but this binary supports up to %d; use a version at least as new as the one that wrote it",
			ErrSnapshot, level, LevelNewest)
	}
	return &blockReader{in: from, level: level}, nil
}

func (r *blockReader) nextRecord() (*cursor, error) {
	if len(r.cursor.data) == 0 {
		if err := r.readBlock(); err != nil {
			return nil, err
		}
		if len(r.cursor.data) == 0 {
			return nil, fmt.Errorf("block %d: unexpected end of data: %w", r.blockNumber, ErrSnapshot)
		}
	}
	return &r.cursor, nil
}

// expectEnd returns an error unless all records were read and only the terminating block follows.
func (r *blockReader) expectEnd() error {
	if len(r.cursor.data) > 0 {
		return fmt.Errorf("block %d: more records than the header declares: %w", r.blockNumber, ErrSnapshot)
	}
	if err := r.readBlock(); err != nil {
		return err
	}
	if len(r.cursor.data) > 0 {
		return fmt.Errorf("block %d: more records than the header declares: %w", r.blockNumber, ErrSnapshot)
	}
	if n, _ := io.ReadFull(r.in, make([]byte, 1)); n > 0 {
		return fmt.Errorf("unexpected trailing data: %w", ErrSnapshot)
	}
	return nil
}

func (r *blockReader) readBlock() error {
	where := fmt.Sprintf("block %d", r.blockNumber)
	var header [blockHeaderSize]byte
	if _, err := io.ReadFull(r.in, header[:]); err != nil {
		return readError(where, err)
	}
	length := binary.LittleEndian.Uint32(header[:])
	if length > maxBlockBytes {
		return fmt.Errorf("%s: invalid length %d: %w", where, length, ErrSnapshot)
	}
	payload := make([]byte, length)
	if _, err := io.ReadFull(r.in, payload); err != nil {
		return readError(where, err)
	}
	if binary.LittleEndian.Uint32(header[4:]) != checksum(r.blockNumber, payload) {
		return fmt.Errorf("%s: checksum does not match: %w", where, ErrSnapshot)
	}
	r.cursor = cursor{data: payload}
	r.blockNumber++
	return nil
}

// readError reports an EOF as ErrSnapshot, because the snapshot is truncated. It only adds context to any other error, because an I/O error
// does not show that the snapshot is corrupt.
func readError(where string, err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%s: truncated: %w", where, ErrSnapshot)
	}
	return fmt.Errorf("%s: %w", where, err)
}
