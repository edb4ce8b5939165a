package sim

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// files is a real data directory. It knows what each segment held at its last sync, so that an image can lose the rest.
// Bolt and the snapshot store sync within a call, which a crash of the simulator does not interrupt.
type files struct {
	dir string

	mu     sync.Mutex        // guards synced
	synced map[string][]byte // by the segment's name; one that is missing is all zeros
}

const (
	segmentDir  = "segments"
	snapshotDir = "snapshots"
	sector      = 512 // bytes that a disk writes whole or not at all
)

func newFiles(parent string) (*files, error) {
	dir, err := os.MkdirTemp(parent, "data")
	return &files{dir: dir, synced: make(map[string][]byte)}, err
}

// sync makes the present content of a segment durable.
func (f *files) sync(segment *os.File) error {
	info, err := segment.Stat()
	if err != nil {
		return err
	}
	content := make([]byte, info.Size())
	if _, err := segment.ReadAt(content, 0); err != nil && err != io.EOF {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.synced[info.Name()] = content
	return nil
}

// image returns a copy of the directory as a crash would leave it. After a kill it has everything, but what was not synced
// still is not. A power loss tears segments and unfinished snapshots, and may undo the deletion of a segment.
func (f *files) image(power bool) (*files, error) {
	image, err := newFiles(filepath.Dir(f.dir))
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !power {
		image.synced = maps.Clone(f.synced)
	}
	err = fs.WalkDir(os.DirFS(f.dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		if entry.IsDir() {
			return os.Mkdir(filepath.Join(image.dir, path), 0o700)
		}
		content, err := os.ReadFile(filepath.Join(f.dir, path))
		switch {
		case err != nil:
			return err
		case power && filepath.Dir(path) == segmentDir:
			tear(content, f.synced[entry.Name()])
			image.synced[entry.Name()] = content
		case power && strings.Contains(path, ".tmp"):
			content = content[:rand.N(len(content)+1)]
		}
		return os.WriteFile(filepath.Join(image.dir, path), content, 0o600)
	})
	for name, content := range f.synced {
		if err == nil && image.synced[name] == nil && rand.N(4) == 0 {
			err = os.WriteFile(filepath.Join(image.dir, segmentDir, name), content, 0o600)
		}
	}
	return image, err
}

// tear takes all sectors of content, or a random half of them, back to what was synced.
func tear(content, synced []byte) {
	all := rand.N(2) == 0
	for at := 0; at < len(content); at += sector {
		if all || rand.N(2) == 0 {
			part := content[at:min(at+sector, len(content))]
			clear(part[copy(part, synced[min(at, len(synced)):]):])
		}
	}
}

// shape describes the names of the snapshots without their numbers: for each part of a name, whether it equals that of the
// name before. Directories of one shape are much alike for a start.
func (f *files) shape() string {
	entries, _ := os.ReadDir(filepath.Join(f.dir, snapshotDir)) // without the directory the shape is empty
	var shape bytes.Buffer
	var before []string
	for _, entry := range entries {
		parts := strings.Split(entry.Name(), "-")
		for i, part := range parts {
			fmt.Fprint(&shape, i < len(before) && part == before[i])
		}
		shape.WriteString(filepath.Ext(entry.Name()))
		before = parts
	}
	return shape.String()
}
