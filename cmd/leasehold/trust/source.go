package trust

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/smallfile"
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

// source is one value that is read from several files together. Only one goroutine at a time may call look and reload. Any
// goroutine may read current meanwhile.
type source[T any] struct {
	name    string
	files   []File
	parse   func(data [][]byte) (*T, error)
	warn    func(*T) // logs the warnings about a value that is in use from now on
	current atomic.Pointer[T]

	failures atomic.Int64 // changes that could not be used
	stale    atomic.Bool  // the present content cannot be used
	why      atomic.Value // string: why stale is set

	taken      digest // of the content that current was parsed from
	seen       digest // of the content at the last read
	failed     digest // of the last content that was counted in failures
	complained time.Time
}

// anySource is a source of any type.
type anySource interface {
	open() error
	look(time.Time, hclog.Logger)
	reload(time.Time, hclog.Logger)
	unusable() Unusable
	collect(chan<- prometheus.Metric)
}

// value returns the value in use, nil for a nil source.
func (s *source[T]) value() *T {
	if s == nil {
		return nil
	}
	return s.current.Load()
}

// digest identifies the contents of several files, or the errors of reading them. A file's time is less reliable: it may be set
// back, or stay the same when a symbolic link is pointed to another file.
type digest [sha256.Size]byte

// read returns the contents of the files and their digest.
func (s *source[T]) read() ([][]byte, digest, error) {
	hash := sha256.New()
	data := make([][]byte, len(s.files))
	var failure error
	for i, file := range s.files {
		one, err := readFile(file)
		failure = errors.Join(failure, err)
		data[i] = one
		fmt.Fprintf(hash, "%d %v\n", len(one), err)
		hash.Write(one)
	}
	return data, digest(hash.Sum(nil)), failure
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

// open reads the value for the first time.
func (s *source[T]) open() error {
	data, now, err := s.read()
	if err != nil {
		return err
	}
	value, err := s.parse(data)
	if err != nil {
		return err
	}
	s.current.Store(value)
	s.warn(value)
	s.taken, s.seen = now, now
	return nil
}

// look reloads the files if they have changed and are the same as at the last look: a file that changes in between is still being
// written. If the content cannot be used, the old value stays. The error is logged once a minute, and each look tries again, since
// the cause may be another file or the clock.
func (s *source[T]) look(now time.Time, logger hclog.Logger) {
	data, found, err := s.read()
	settled := found == s.seen
	s.seen = found
	if found == s.taken {
		s.stale.Store(false)
		return
	}
	if settled {
		s.take(data, found, err, now, logger)
	}
}

// reload reloads the files without waiting for a second look, and logs the result.
func (s *source[T]) reload(now time.Time, logger hclog.Logger) {
	data, found, err := s.read()
	s.seen = found
	if found == s.taken {
		s.stale.Store(false)
		logger.Info("files are unchanged", "certificate", s.name, "files", s.files)
		return
	}
	s.complained = time.Time{}
	s.take(data, found, err, now, logger)
}

// take parses the contents that were read and puts the value in use, or logs why it cannot.
func (s *source[T]) take(data [][]byte, found digest, err error, now time.Time, logger hclog.Logger) {
	var value *T
	if err == nil {
		value, err = s.parse(data)
	}
	if err == nil {
		s.current.Store(value)
		s.taken = found
		s.stale.Store(false)
		logger.Info("changed files are in use from now on", "certificate", s.name, "files", s.files)
		s.warn(value)
		return
	}
	if found != s.failed {
		s.failed = found
		s.failures.Add(1)
		s.complained = time.Time{}
	}
	s.why.Store(err.Error())
	s.stale.Store(true)
	if now.Sub(s.complained) >= complainEvery {
		s.complained = now
		logger.Error("changed files cannot be used; their previous contents stay in use, and a restart would fail: repair them", "certificate", s.name, "error", err)
	}
}

const complainEvery = time.Minute
