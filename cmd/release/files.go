package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// files holds contents by relative path. Modes, owners and times never come from the checkout or the umask.
type files map[string][]byte

// read adds files of the disk below dir, under their base names.
func (f files) read(dir string, paths ...string) error {
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		f[filepath.Join(dir, filepath.Base(path))] = data
	}
	return nil
}

func (f files) write(dir string, date time.Time) error {
	for name, data := range f {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, data, modeOf(name)); err != nil {
			return err
		}
		if err := errors.Join(os.Chmod(path, modeOf(name)), os.Chtimes(path, date, date)); err != nil {
			return err
		}
	}
	return nil
}

// archive returns a .tar.gz that has the files below dir.
func (f files) archive(dir string, date time.Time) ([]byte, error) {
	var plain bytes.Buffer
	w := tar.NewWriter(&plain)
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if err := w.WriteHeader(&tar.Header{Name: dir + "/" + name, Size: int64(len(f[name])), Mode: int64(modeOf(name)), ModTime: date}); err != nil {
			return nil, err
		}
		if _, err := w.Write(f[name]); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return compress(plain.Bytes()), nil
}

func modeOf(name string) os.FileMode {
	if filepath.Base(name) == "leasehold" {
		return 0o755
	}
	return 0o644
}

func compress(data []byte) []byte {
	var out bytes.Buffer // writes to it never fail
	w := gzip.NewWriter(&out)
	_, _ = w.Write(data)
	_ = w.Close()
	return out.Bytes()
}
