package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Unfinished ends the name of a file that Create has made, until Replace renames it.
const Unfinished = ".tmp"

// File is a new file in the same directory as the path that it will replace. The caller writes it, then calls Finish and Replace, and in
// any case Discard at the end. Only its owner can read it, unless the caller changes that.
type File struct {
	*os.File
	path string // "" once the file is there
}

// Create creates a new file for path: path + Unfinished. It replaces a file of that name, which a crash may have left. So only one
// process at a time may write path.
func Create(path string) (*File, error) {
	open := func() (*os.File, error) {
		return os.OpenFile(path+Unfinished, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	}
	file, err := open()
	if errors.Is(err, fs.ErrExist) {
		if err := os.Remove(path + Unfinished); err != nil {
			return nil, err
		}
		file, err = open()
	}
	if err != nil {
		return nil, err
	}
	return &File{file, path}, nil
}

// createUnique creates a new file for path under a hidden name of its own, so several processes may write path. A crash leaves the file.
func createUnique(path string) (*File, error) {
	file, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*") // mode 0600
	if err != nil {
		return nil, err
	}
	return &File{file, path}, nil
}

// Finish syncs the file to the disk and closes it.
func (f *File) Finish() error { return errors.Join(f.Sync(), f.Close()) }

// Replace gives the finished file its path, and replaces any file there.
func (f *File) Replace() error {
	if err := os.Rename(f.Name(), f.path); err != nil {
		return err
	}
	path := f.path
	f.path = ""
	return Name(path)
}

// Discard removes the file unless it has replaced its path.
func (f *File) Discard() error {
	if f.path == "" {
		return nil
	}
	_ = f.Close() // fails if it is closed already
	if err := os.Remove(f.Name()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
