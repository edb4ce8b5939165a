package durable

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// File is a new file in the same directory as the path that it will replace. The caller writes it, then calls Finish and Replace, and in
// any case Discard at the end. Only its owner can read it, unless the caller changes that.
type File struct {
	*os.File
	path string // "" once the file is there
}

// Create creates a new file for path under a temporary name of its own. So any number of goroutines, processes and hosts may write path
// at once, and the last Replace wins. A crash leaves the file, until a Create for the same path finds it Abandoned.
func Create(path string) (*File, error) {
	dir, name := filepath.Split(path)
	_ = RemoveUnfinished(cmp.Or(dir, "."), Abandoned, func(file string) bool { // the directory need not be readable
		return targetOf(file) == name
	})
	file, err := os.OpenFile(dir+temporaryName(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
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
