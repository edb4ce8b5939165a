package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/leasehold/leasehold/cluster/durable"
)

// Save lets write produce a backup, and puts it at path once it has been read again and found whole. So path never holds a part of a
// backup. Only the owner can read the file. Save replaces a file that exists; a symbolic link to it stays. Saves to one path may
// overlap: each verifies its own file, and the last one to finish wins.
//
// If path is no regular file but, for example, a pipe or a device, Save does what Send does.
func Save(path string, write func(io.Writer) error) (Manifest, error) {
	manifest, err := savePlace(path, write)
	if err != nil {
		return Manifest{}, fmt.Errorf("save %s: %w", path, err)
	}
	return manifest, nil
}

func savePlace(path string, write func(io.Writer) error) (Manifest, error) {
	path, stream, err := placeOf(path)
	if err != nil {
		return Manifest{}, err
	}
	if stream != nil {
		manifest, err := Send(stream, write)
		return manifest, errors.Join(err, durable.Sync(stream), stream.Close())
	}
	manifest, err := save(path, write)
	if errors.Is(err, syscall.EBUSY) { // for example a container's volume that is a single file
		err = fmt.Errorf("%w: the file is a mount point and cannot be replaced; mount its directory instead, or use `leasehold snapshot save - > %s`", err, path)
	}
	return manifest, err
}

func save(path string, write func(io.Writer) error) (Manifest, error) {
	file, err := durable.Create(path)
	if err != nil {
		return Manifest{}, err
	}
	manifest, err := finish(file, write)
	if err != nil {
		return Manifest{}, errors.Join(err, file.Discard())
	}
	return manifest, nil
}

// finish lets write produce a backup in file, and gives the file its path once it has been read again and found whole.
func finish(file *durable.File, write func(io.Writer) error) (Manifest, error) {
	if err := errors.Join(write(file), file.Finish()); err != nil {
		return Manifest{}, err
	}
	manifest, _, err := Read(file.Name())
	if err != nil {
		return Manifest{}, err
	}
	return manifest, file.Replace()
}

// Send lets write produce a backup in memory, and sends it to a stream once it has been read again and found whole.
// Otherwise it sends nothing.
func Send(to io.Writer, write func(io.Writer) error) (Manifest, error) {
	var whole bytes.Buffer
	if err := write(&whole); err != nil {
		return Manifest{}, err
	}
	manifest, _, err := read(bytes.NewReader(whole.Bytes()), int64(whole.Len()))
	if err != nil {
		return Manifest{}, err
	}
	_, err = whole.WriteTo(to)
	return manifest, err
}
