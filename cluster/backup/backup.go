// Package backup writes and reads backups. A backup holds what clients stored and its revision, and nothing of the
// cluster that it came from: no sessions, members, history or log.
//
// A file is a line that names the format, the manifest as one line of JSON, the state in the format of the machine's
// snapshots, and the SHA-256 of everything before. This package writes only to the places that its callers name.
package backup

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"time"

	"github.com/leasehold/leasehold/fsm"
)

// ErrDamaged says that a file is no backup, or not whole, or not what was written.
var ErrDamaged = errors.New("the file is corrupt or not a backup: use another backup")

// magic is the first line; the number is the format's version.
const magic = "LEASEHOLD BACKUP 1\n"

// maxManifest bounds the second line, in bytes.
const maxManifest = 64 << 10

// Manifest says what a backup holds.
type Manifest struct {
	Version  string    `json:"version"`           // of the program that wrote it
	Saved    time.Time `json:"saved"`             // UTC, to the second
	Node     string    `json:"node"`              // ID of the node whose state it was
	Cluster  string    `json:"cluster,omitempty"` // the backup ID of its cluster, "" where that has none yet
	Revision uint64    `json:"revision"`          // of the state
	Objects  int       `json:"objects"`
	// Ancestry lists the cluster IDs of its cluster and of those that it has replaced, separated by commas. Versions up to v0.4.0 omit it.
	Ancestry string `json:"ancestry,omitempty"`
}

// Write writes a backup of a state. It fills in Revision and Objects of the manifest, and returns the manifest as
// written.
func Write(to io.Writer, state *fsm.State, manifest Manifest) (Manifest, error) {
	return write(to, state, state.Revision(), manifest)
}

// WriteAt is Write with revision in place of the state's own, which must not be higher. If revision is higher than any that clients know,
// all that they know has expired.
func WriteAt(to io.Writer, state *fsm.State, revision uint64, manifest Manifest) (Manifest, error) {
	if revision < state.Revision() {
		return manifest, fmt.Errorf("cannot write the backup at revision %d: the revision must not be lower than that of the data, which is %d", revision, state.Revision())
	}
	return write(to, state, revision, manifest)
}

func write(to io.Writer, state *fsm.State, revision uint64, manifest Manifest) (Manifest, error) {
	manifest.Saved = manifest.Saved.UTC().Truncate(time.Second)
	manifest.Revision, manifest.Objects = revision, state.Len()
	line, err := json.Marshal(manifest)
	if err != nil {
		return manifest, err
	}
	sum := sha256.New()
	out := io.MultiWriter(to, sum)
	if _, err := fmt.Fprintf(out, "%s%s\n", magic, line); err != nil {
		return manifest, err
	}
	if err := fsm.Dump(out, state, revision, 0, 0); err != nil {
		return manifest, err
	}
	_, err = to.Write(sum.Sum(nil))
	return manifest, err
}

// Read reads a whole backup file and checks all of it. Errors: ErrDamaged with the path, those of the file system.
func Read(path string) (Manifest, *fsm.State, error) {
	file, err := os.Open(path)
	if err != nil {
		return Manifest{}, nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return Manifest{}, nil, err
	}
	var manifest Manifest
	var state *fsm.State
	if info.Mode().IsRegular() {
		manifest, state, err = read(file, info.Size())
	} else {
		manifest, state, err = Receive(file)
	}
	if err != nil {
		return Manifest{}, nil, fmt.Errorf("%s: %w", path, err)
	}
	return manifest, state, nil
}

// Receive reads a whole backup from a stream, up to the stream's end, and checks all of it. Errors: ErrDamaged, those of the stream.
func Receive(from io.Reader) (Manifest, *fsm.State, error) {
	whole, err := io.ReadAll(from)
	if err != nil {
		return Manifest{}, nil, err
	}
	return read(bytes.NewReader(whole), int64(len(whole)))
}

func read(from io.Reader, size int64) (Manifest, *fsm.State, error) {
	var manifest Manifest
	body := size - sha256.Size
	if body < int64(len(magic)) {
		return manifest, nil, fmt.Errorf("file is too short (%d bytes): %w", size, ErrDamaged)
	}
	sum := sha256.New()
	summed := &summing{from: io.LimitReader(from, body), sum: sum}
	in := bufio.NewReaderSize(summed, maxManifest)
	first := make([]byte, len(magic))
	if _, err := io.ReadFull(in, first); err != nil {
		return manifest, nil, err
	}
	if string(first) != magic {
		return manifest, nil, fmt.Errorf("invalid file header %q: %w", first, ErrDamaged)
	}
	line, err := in.ReadSlice('\n')
	if err == nil {
		err = json.Unmarshal(line, &manifest)
	}
	if err != nil {
		return manifest, nil, fmt.Errorf("failed to read the backup's manifest (%v): %w", err, ErrDamaged)
	}
	state, err := fsm.Load(in)
	if errors.Is(err, fsm.ErrSnapshot) {
		return manifest, nil, fmt.Errorf("%v: %w", err, ErrDamaged)
	}
	if err != nil {
		return manifest, nil, err
	}
	told := make([]byte, sha256.Size)
	if _, err := io.ReadFull(from, told); err != nil {
		return manifest, nil, err
	}
	if !bytes.Equal(told, sum.Sum(nil)) {
		return manifest, nil, fmt.Errorf("SHA-256 checksum does not match: %w", ErrDamaged)
	}
	if manifest.Revision != state.Revision() || manifest.Objects != state.Len() {
		return manifest, nil, fmt.Errorf("the backup contains revision %d with %d objects, but its manifest lists revision %d with %d objects: %w",
			state.Revision(), state.Len(), manifest.Revision, manifest.Objects, ErrDamaged)
	}
	return manifest, state, nil
}

// summing adds everything that is read through it to a hash.
type summing struct {
	from io.Reader
	sum  hash.Hash
}

func (s *summing) Read(p []byte) (int, error) {
	n, err := s.from.Read(p)
	s.sum.Write(p[:n])
	return n, err
}
