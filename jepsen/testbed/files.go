package testbed

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Keep copies the files of a node that is down. The copy replaces an earlier one.
func (t *Testbed) Keep(name string) error {
	return t.whileDown("copy the files of", name, func(n *node) error { return replaceTree(n.kept(), n.data()) })
}

// Restore gives a node that is down the copied files back.
func (t *Testbed) Restore(name string) error {
	return t.whileDown("restore the files of", name, func(n *node) error { return replaceTree(n.data(), n.kept()) })
}

// replaceTree replaces the contents of a directory by a copy of another, which must exist.
func replaceTree(to, from string) error {
	if _, err := os.Stat(from); err != nil {
		return err
	}
	if err := empty(to); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return copyTree(to, from)
}

func (n *node) kept() string { return filepath.Join(n.dir, "kept") }

// copyTree copies directories and regular files, and syncs them to the disk. It overwrites existing files.
func copyTree(to, from string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			return os.MkdirAll(filepath.Join(to, path), 0o700)
		case entry.Type().IsRegular():
			return copyFile(filepath.Join(to, path), filepath.Join(from, path))
		}
		return nil
	})
}

func copyFile(to, from string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	return writeFile(to, source)
}

// writeFile creates or overwrites a file, and syncs it.
func writeFile(path string, content io.Reader) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, file.Sync(), file.Close())
}

// empty removes the contents of a directory.
func empty(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, entry.Name())))
	}
	return err
}

// replaceFile replaces a file atomically.
func replaceFile(path string, data []byte) error {
	if err := os.WriteFile(path+".new", data, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

func appendLine(path, line string) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = file.WriteString(line + "\n")
	return err
}
