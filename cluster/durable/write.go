package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Write puts data at path, whole and on the disk, or changes nothing. It replaces a symbolic link, not the link's target.
func Write(path string, data []byte, mode fs.FileMode) error {
	file, err := prepare(path, data, mode, nil)
	if err != nil {
		return err
	}
	return errors.Join(file.Replace(), file.Discard())
}

// WriteSecret is Write for a file that only its owner may read.
func WriteSecret(path string, data []byte) error { return Write(path, data, 0o600) }

// WriteShared is Write for a file of a data directory: only its owner may read it, and in a shared directory also the group (see Share).
func WriteShared(path string, data []byte) error {
	file, err := Create(path)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	if err = errors.Join(err, file.Finish(), Share(file.Name())); err == nil {
		err = file.Replace()
	}
	return errors.Join(err, file.Discard())
}

// Prepare writes a new file for path and syncs it, so that the caller can prepare several files and then replace all. The new file
// gets owner, group and mode of the file that it will replace, or else mode. If path is a symbolic link, it will replace the link's
// target.
func Prepare(path string, data []byte, mode fs.FileMode) (*File, error) {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		return prepare(path, data, info.Mode().Perm(), info)
	}
	return prepare(path, data, mode, nil)
}

// prepare writes and syncs a new file for path, with the owner and group of former unless that is nil.
func prepare(path string, data []byte, mode fs.FileMode, former fs.FileInfo) (*File, error) {
	file, err := Create(path)
	if err != nil {
		return nil, err
	}
	_, err = file.Write(data)
	if err = errors.Join(err, giveTo(file.File, former), file.Chmod(mode), file.Finish()); err != nil {
		return nil, fmt.Errorf("write %s: %w", path, errors.Join(err, file.Discard()))
	}
	return file, nil
}

// giveTo gives a file the owner and group of the former file, if there was one.
func giveTo(file *os.File, former fs.FileInfo) error {
	if former == nil {
		return nil
	}
	info, err := file.Stat()
	if err != nil {
		return err
	}
	now, known := info.Sys().(*syscall.Stat_t)
	before, alsoKnown := former.Sys().(*syscall.Stat_t)
	if !known || !alsoKnown || now.Uid == before.Uid && now.Gid == before.Gid {
		return nil
	}
	if err := file.Chown(int(before.Uid), int(before.Gid)); err != nil {
		return fmt.Errorf("the existing file belongs to user %d and group %d, and only root can give the new file that owner: %w", before.Uid, before.Gid, err)
	}
	return nil
}
