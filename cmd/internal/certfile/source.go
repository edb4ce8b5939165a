package certfile

import (
	"errors"
	"fmt"
	"io/fs"
	"sync/atomic"

	"github.com/leasehold/leasehold/cmd/internal/reload"
	"github.com/leasehold/leasehold/cmd/internal/smallfile"
)

// File is a PEM file and the flag that names it, for errors.
type File struct{ Flag, Path string }

func (f File) String() string {
	if f.Flag == "" {
		return f.Path
	}
	return fmt.Sprintf("%s (--%s)", f.Path, f.Flag)
}

// MarshalText makes logs in JSON show the same text as String.
func (f File) MarshalText() ([]byte, error) { return []byte(f.String()), nil }

// source is one value that is read from several files together.
type source[T any] struct {
	name    string
	files   []File
	current atomic.Pointer[T]
}

// value returns the value in use, nil for a nil source.
func (s *source[T]) value() *T {
	if s == nil {
		return nil
	}
	return s.current.Load()
}

// part returns what keeps the source up to date. parse gets the files in the order of s.files.
func (s *source[T]) part(parse func([]reload.File) (*T, error)) reload.Part {
	var paths []string
	for _, file := range s.files {
		paths = append(paths, file.Path)
	}
	return reload.Part{
		Name: s.name, LogFields: []any{"certificate", s.name, "files", s.files},
		Paths: reload.Fixed(paths...), Read: s.read,
		Use: func(files []reload.File) error {
			value, err := parse(files)
			if err == nil {
				s.current.Store(value)
			}
			return err
		},
	}
}

// read returns the faults of all files, each with its flag.
func (s *source[T]) read([]string) (all []reload.File, faults error) {
	for _, file := range s.files {
		data, err := readFile(file)
		all, faults = append(all, reload.File{Path: file.Path, Data: data}), errors.Join(faults, err)
	}
	return all, faults
}

func readFile(file File) ([]byte, error) {
	if file.Path == "" {
		return nil, fmt.Errorf("--%s: is required", file.Flag)
	}
	data, err := smallfile.Read(file.Path)
	if cause := new(fs.PathError); errors.As(err, &cause) {
		return nil, fmt.Errorf("%s: %w", file, cause.Err) // file names the path
	}
	return data, err
}
