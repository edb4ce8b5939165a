package serve

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"gopkg.in/natefinch/lumberjack.v2"
)

const (
	// copyTimeout limits how long events wait while another process has the audit log open for writing.
	copyTimeout = 10 * time.Second
	// copyPollInterval is the time between two checks for such a process.
	copyPollInterval = 10 * time.Millisecond
)

// auditFile appends to the file at a path, and rotates it by size. It opens the file for each write, so other programs may rename, truncate or
// delete it without telling the node. It is not safe for concurrent use.
//
// lumberjack only renames and prunes the files. Its own writes stay with a deleted file, and leave zeros in a truncated one.
type auditFile struct {
	path     string
	maxBytes int64
	rotator  *lumberjack.Logger
	pruned   bool // prune has been called since the start and the last rotation
	shared   bool // another process keeps the file open for writing, so waiting for it is useless
}

func newAuditFile(config AuditConfig) *auditFile {
	return &auditFile{
		path:     config.Path,
		maxBytes: int64(config.MaxSize) << 20,
		rotator:  &lumberjack.Logger{Filename: config.Path, MaxSize: config.MaxSize, MaxBackups: config.MaxBackup, MaxAge: config.MaxAge},
		shared:   isOpenForWriting(config.Path),
	}
}

// Write appends lines to one file. Only a full file is rotated: each rotation prunes a backup, so an error that caused one could erase them all.
func (f *auditFile) Write(lines []byte) (int, error) {
	f.awaitCopy()
	file, err := f.open(len(lines))
	if errors.Is(err, errAuditFileFull) {
		rotateErr := f.rotate()
		if file, err = f.open(len(lines)); err != nil {
			err = errors.Join(err, rotateErr)
		}
	}
	if err != nil {
		return 0, err
	}
	if !f.pruned {
		f.prune()
	}
	n, err := file.Write(lines)
	if err := file.Close(); err != nil {
		return 0, err // a network file system reports a failed write only now
	}
	return n, err
}

// Close does nothing, because no file is open between writes.
func (f *auditFile) Close() error { return nil }

// awaitCopy waits while another process has the file open for writing. logrotate's copytruncate does so from the start of its copy until
// it has truncated the file, and would destroy what is appended after the copy.
func (f *auditFile) awaitCopy() {
	for start := time.Now(); isOpenForWriting(f.path); time.Sleep(copyPollInterval) {
		if f.shared || time.Since(start) >= copyTimeout {
			f.shared = true
			return
		}
	}
	f.shared = false
}

var errAuditFileFull = errors.New("has reached --audit-log-maxsize")

// open opens the file to append size bytes. It creates the file and its directory if they are missing.
func (f *auditFile) open(size int) (*os.File, error) {
	const flags = os.O_WRONLY | os.O_APPEND | os.O_CREATE
	file, err := os.OpenFile(f.path, flags, 0o600)
	if errors.Is(err, fs.ErrPermission) && removeIfEmpty(f.path) { // logrotate may have created the file for another user
		file, err = os.OpenFile(f.path, flags, 0o600)
	}
	if errors.Is(err, fs.ErrNotExist) {
		if err := os.MkdirAll(filepath.Dir(f.path), 0o700); err != nil {
			return nil, err
		}
		file, err = os.OpenFile(f.path, flags, 0o600)
	}
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err == nil && info.Size() > 0 && info.Size()+int64(size) > f.maxBytes {
		err = fmt.Errorf("%s %w", f.path, errAuditFileFull)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// rotate renames the file and creates a new one. It may have done so despite an error: lumberjack then calls chown, which the package's
// systemd unit denies.
func (f *auditFile) rotate() error {
	time.Sleep(time.Millisecond) // the new name has the time in milliseconds, and would replace a file of the same millisecond
	f.pruned = false
	return errors.Join(f.rotator.Rotate(), f.rotator.Close())
}

// prune starts removing the rotated files that exceed the limits on their number and age. lumberjack does so whenever it opens the file.
// Call it only after open has succeeded, because lumberjack rotates a file that it cannot open.
func (f *auditFile) prune() {
	f.pruned = true
	_, _ = f.rotator.Write(nil)
	_ = f.rotator.Close()
}

// removeIfEmpty removes an empty regular file, and reports whether it has.
func removeIfEmpty(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular() && info.Size() == 0 && os.Remove(path) == nil
}
