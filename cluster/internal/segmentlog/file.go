package segmentlog

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/fsm/seeded"
)

func segmentPath(dir string, info types.SegmentInfo) string {
	return filepath.Join(dir, segment.FileName(info))
}

// createSegment durably creates the file of a segment, at its full size and filled with zeros.
func createSegment(dir string, info types.SegmentInfo) error {
	path := segmentPath(dir, info)
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(allocate(file, int64(info.SizeLimit)), durable.Share(path), file.Sync(), file.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return durable.Dir(dir)
}

// fileSystem is the library's types.VFS.
type fileSystem struct{ sync func(*os.File) error }

// ListDir lists nothing. The library asks only to delete unlisted segments, which recoverLog has done.
func (fileSystem) ListDir(string) ([]string, error) { return nil, nil }

// Create opens the file that listStore has created.
func (f fileSystem) Create(dir, name string, _ uint64) (types.WritableFile, error) {
	return f.OpenWriter(dir, name)
}

// Delete needs no sync: a file that comes back is not listed.
func (fileSystem) Delete(dir, name string) error { return os.Remove(filepath.Join(dir, name)) }

func (fileSystem) OpenReader(dir, name string) (types.ReadableFile, error) {
	return os.Open(filepath.Join(dir, name))
}

func (f fileSystem) OpenWriter(dir, name string) (types.WritableFile, error) {
	file, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	return &appendFile{File: file, sync: f.sync}, nil
}

// appendFile is the last segment. The library calls WriteAt and then Sync for each append. Both leave a trailer behind
// the append.
type appendFile struct {
	*os.File
	end  int64                // of the last append
	sync func(*os.File) error // nil for syncData
}

// WriteAt may use the spare capacity of data, which is the library's buffer for this file.
func (f *appendFile) WriteAt(data []byte, offset int64) (int, error) {
	f.end = offset + int64(len(data))
	n, err := f.File.WriteAt(appendTrailer(data, f.end, offset), offset)
	return min(n, len(data)), err
}

// Sync makes the append durable, and says so in the trailer. The trailer needs no sync of its own: the one before it is still true.
func (f *appendFile) Sync() error {
	if seeded.NoSync {
		return nil
	}
	sync := f.sync
	if sync == nil {
		sync = syncData
	}
	if err := sync(f.File); err != nil {
		return err
	}
	_, err := f.File.WriteAt(appendTrailer(nil, f.end, f.end), f.end)
	return err
}
