package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Dir syncs a directory, so that the names in it are durable.
func Dir(dir string) error {
	opened, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(Sync(opened), opened.Close())
}

// Sync syncs an open file or directory. It returns nil for one that cannot be synced, such as a pipe or a directory of
// a file system without support for it.
func Sync(opened *os.File) error {
	err := opened.Sync()
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOTSUP) {
		return nil
	}
	return err
}

// Name makes the name of a file or directory durable after it was made or renamed. The directory above need not be readable.
func Name(path string) error {
	above := filepath.Dir(path)
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		above = path + string(filepath.Separator) + ".." // resolved by the kernel: path may lead through a symbolic link
	}
	err := Dir(above)
	if errors.Is(err, fs.ErrPermission) {
		return syncFileSystem(path)
	}
	return err
}

// MkdirAll is os.MkdirAll, and makes the names of the directories that it makes durable. It does not do that for
// directories that exist already: the one above them may belong to another user.
func MkdirAll(path string, mode fs.FileMode) error {
	missing := missingIn(path)
	if err := os.MkdirAll(path, mode); err != nil {
		return err
	}
	for _, made := range missing {
		if err := Name(made); err != nil {
			return err
		}
	}
	return nil
}

// missingIn returns the directories on the way to path, and path itself, that do not exist.
func missingIn(path string) (missing []string) {
	for end := 1; end <= len(path); end++ {
		if end < len(path) && !os.IsPathSeparator(path[end]) || os.IsPathSeparator(path[end-1]) {
			continue
		}
		if _, err := os.Stat(path[:end]); errors.Is(err, fs.ErrNotExist) {
			missing = append(missing, path[:end])
		}
	}
	return missing
}

// Exists reports whether there is a file or directory at path. It also returns true if it cannot find out.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
