package segmentlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/hashicorp/raft-wal/types"
)

// DamageError says that a file has lost entries which were durable.
type DamageError struct{ Path, Reason string }

func (e *DamageError) Error() string { return e.Path + ": " + e.Reason }

// Verify checks a log as Open does, and changes nothing. It returns the index of the first entry, 0 if there is none.
func Verify(dir string, savedList []byte) (first uint64, err error) {
	l, err := decodeList(dir, savedList)
	if err != nil {
		return 0, err
	}
	tail, err := verify(dir, l)
	switch {
	case err != nil:
		return 0, err
	case len(l.Segments) > 1 || tail.entries > 0:
		return l.Segments[0].MinIndex, nil
	}
	return 0, nil
}

// verify checks all listed segments, and returns the contents of the last.
func verify(dir string, l *list) (tail contents, err error) {
	for _, info := range l.Segments {
		path := segmentPath(dir, info)
		file, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return tail, &DamageError{path, "the file is missing"}
		}
		if err != nil {
			return tail, err
		}
		tail = scan(file)
		if reason := damage(info, file, tail, l.Reached); reason != "" {
			return tail, &DamageError{path, reason}
		}
	}
	return tail, nil
}

// damage returns what is wrong with a segment, "" if nothing but its last append may be torn.
func damage(info types.SegmentInfo, file []byte, c contents, reached uint64) string {
	sealed, next := !info.SealTime.IsZero(), info.BaseIndex+c.entries
	switch {
	case len(file) < int(info.SizeLimit):
		return fmt.Sprintf("the file is truncated to %d of %d bytes", len(file), info.SizeLimit)
	case c.end > 0 && (binary.LittleEndian.Uint64(file[8:]) != info.BaseIndex || binary.LittleEndian.Uint64(file[16:]) != info.ID):
		return "the file's header belongs to a different log segment"
	case c.end < c.synced,
		sealed && uint64(c.indexStart) != info.IndexStart,
		!sealed && next <= reached,
		info.MinIndex > info.BaseIndex && next <= info.MinIndex:
		return fmt.Sprintf("entry %d: checksum does not match, starting at byte %d", next, c.end)
	}
	return ""
}
