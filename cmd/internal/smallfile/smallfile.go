// Package smallfile reads files that a user names and a command needs whole. A wrong path, such as that of a disk image or of /dev/zero,
// gives an error at once and does not use up the memory. Pipes are read like files.
package smallfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

const (
	// Limit is the most bytes of a file of settings, certificates or keys.
	Limit = 1 << 20
	// BundleLimit is that of a file that may hold thousands of authorities, such as a company's trust store or a kubeconfig.
	BundleLimit = 16 << 20
)

// Read is os.ReadFile for a file of at most Limit bytes.
func Read(path string) ([]byte, error) { return ReadUpTo(path, Limit) }

// ReadUpTo is os.ReadFile for a file of at most limit bytes. Every error is a *fs.PathError.
func ReadUpTo(path string, limit int) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return Receive(path, file, limit)
}

// Absent reports whether an optional file is known not to exist. It is false for a dangling link, and in an unreadable directory.
func Absent(path string) bool {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return errors.Is(err, syscall.ENOTDIR)
	}
	dir := filepath.Dir(path)
	_, err := os.Stat(dir)
	return err == nil || dir == path || Absent(dir)
}

// Receive is ReadUpTo for a stream, which errors call name.
func Receive(name string, stream io.Reader, limit int) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(stream, int64(limit)+1))
	if len(data) > limit {
		return nil, &fs.PathError{Op: "read", Path: name, Err: fmt.Errorf("larger than %d bytes", limit)}
	}
	return data, err
}
