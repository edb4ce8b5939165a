package testbed

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/bbolt"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// Files in the server's data directory.
const (
	boltFile      = "raft.db"
	segmentsDir   = "segments"
	snapshotsDir  = "snapshots"
	snapshotState = "state.bin"
)

// Damage changes the files of a node that is down, and returns what it did. The seed makes all its random choices.
func (t *Testbed) Damage(name string, d nemesis.Damage, seed uint64) (done string, err error) {
	err = t.whileDown(fmt.Sprintf("corrupt the files (%s) of", d), name, func(n *node) (err error) {
		done, err = damage(n.data(), d, rand.New(rand.NewPCG(seed, 0)))
		return err
	})
	return done, err
}

func damage(data string, d nemesis.Damage, random *rand.Rand) (string, error) {
	switch d {
	case nemesis.FlipBit:
		path, used, err := chooseFile(data, random)
		if err != nil {
			return "", err
		}
		part := used[random.IntN(len(used))]
		return flipBit(path, part.at, part.size, random)
	case nemesis.Truncate:
		path, used, err := chooseFile(data, random)
		if err != nil {
			return "", err
		}
		last := used[len(used)-1]
		end := last.at + last.size
		length := end/4 + random.Int64N(end-end/4)
		return fmt.Sprintf("truncated %s from %d bytes in use to %d bytes", filepath.Base(path), end, length), os.Truncate(path, length)
	case nemesis.FlipSnapshotBit:
		state, err := newestSnapshot(data)
		if err != nil {
			return "", err
		}
		info, err := os.Stat(state)
		if err != nil {
			return "", err
		}
		return flipBit(state, 0, info.Size(), random)
	case nemesis.Wipe:
		return "removed everything", empty(data)
	}
	return "", fmt.Errorf("unknown kind of file corruption: %w", nemesis.ErrUnsupported)
}

// extent is a part of a file, in bytes.
type extent struct{ at, size int64 }

// chooseFile returns a file to damage, and its parts that hold data. Two times in three it is a segment, if that holds entries.
func chooseFile(data string, random *rand.Rand) (path string, used []extent, err error) {
	if all := segments(data); len(all) > 0 && random.IntN(3) > 0 {
		path = all[random.IntN(len(all))]
		content, err := os.ReadFile(path)
		if err != nil {
			return "", nil, err
		}
		if size := len(bytes.TrimRight(content, "\x00")); size > 0 { // a segment is created at its full size
			return path, []extent{{0, int64(size)}}, nil
		}
	}
	path = filepath.Join(data, boltFile)
	used, err = usedPages(path)
	return path, used, err
}

// segments returns the files of the log. Versions that keep the log in the bolt file have none.
func segments(data string) (paths []string) {
	names, _ := fs.Glob(os.DirFS(data), segmentsDir+"/*.wal") // fails only for a bad pattern
	for _, name := range names {
		paths = append(paths, filepath.Join(data, name))
	}
	return paths
}

// usedPages returns the pages of the bolt file that hold data, without the first two.
func usedPages(path string) ([]extent, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, PreLoadFreelist: true, Timeout: time.Second})
	if err != nil {
		return nil, fmt.Errorf("failed to read %s: %w", boltFile, err)
	}
	defer db.Close()
	size := int64(db.Info().PageSize)
	var used []extent
	err = db.View(func(tx *bbolt.Tx) error {
		for id := 2; int64(id)*size < tx.Size(); {
			page, err := tx.Page(id)
			if err != nil || page == nil {
				return err
			}
			if page.Type == "leaf" || page.Type == "branch" {
				used = append(used, extent{int64(id) * size, int64(page.OverflowCount+1) * size})
			}
			id += page.OverflowCount + 1
		}
		return nil
	})
	if err == nil && len(used) == 0 {
		err = errors.New("the database contains no data yet")
	}
	return used, err
}

// flipBit flips one bit in a part of a file. It prefers a byte that is not zero, because damage to unused space has no effect.
func flipBit(path string, at, size int64, random *rand.Rand) (string, error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer file.Close()
	part := make([]byte, size)
	n, err := file.ReadAt(part, at)
	if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	if n == 0 {
		return "", fmt.Errorf("%s is empty", path)
	}
	part = part[:n]
	byteAt := random.IntN(n)
	if next := slices.IndexFunc(part[byteAt:], func(b byte) bool { return b != 0 }); next >= 0 {
		byteAt += next
	}
	bit := random.IntN(8)
	part[byteAt] ^= 1 << bit
	if _, err := file.WriteAt(part[byteAt:byteAt+1], at+int64(byteAt)); err != nil {
		return "", err
	}
	return fmt.Sprintf("flipped bit %d of byte %d of %s", bit, at+int64(byteAt), filepath.Base(path)), file.Sync()
}

func newestSnapshot(data string) (string, error) {
	entries, err := os.ReadDir(filepath.Join(data, snapshotsDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	newest, when := "", time.Time{}
	for _, entry := range entries {
		state := filepath.Join(data, snapshotsDir, entry.Name(), snapshotState)
		if info, err := os.Stat(state); err == nil && (newest == "" || info.ModTime().After(when)) {
			newest, when = state, info.ModTime()
		}
	}
	if newest == "" {
		return "", fmt.Errorf("there is no snapshot yet: %w", nemesis.ErrUnsupported)
	}
	return newest, nil
}
