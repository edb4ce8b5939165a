package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
)

// maxLinks is how many symbolic links placeOf follows. Linux has the same limit.
const maxLinks = 40

// descriptors matches the directories in which Linux shows the open files of a process. Their links lead to files, pipes and sockets that
// may have no name, so a write must go through the open file itself.
var descriptors = regexp.MustCompile(`^/proc/(\d+)(/task/\d+)?/fd$`)

// placeOf follows symbolic links. It returns the path of a regular file that exists or can be made, or else a stream that is open for
// writing.
func placeOf(path string) (file string, stream *os.File, err error) {
	for range maxLinks {
		info, err := os.Lstat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist), err == nil && info.Mode().IsRegular():
			return path, nil, nil
		case err != nil:
			return "", nil, err
		case info.IsDir():
			return "", nil, fmt.Errorf("%s is a directory", path)
		case info.Mode()&fs.ModeSymlink == 0:
			stream, err := os.OpenFile(path, os.O_WRONLY, 0)
			return "", stream, err
		}
		dir, err := filepath.EvalSymlinks(filepath.Dir(path))
		if err != nil {
			return "", nil, err
		}
		if found := descriptors.FindStringSubmatch(dir); found != nil {
			stream, err := openDescriptor(found[1], path)
			return "", stream, err
		}
		target, err := os.Readlink(path)
		if err != nil {
			return "", nil, err
		}
		if !filepath.IsAbs(target) {
			target = filepath.Join(dir, target)
		}
		path = target
	}
	return "", nil, syscall.ELOOP
}

// openDescriptor opens for writing a file that a process has open. It duplicates a descriptor of this process, so that writes continue at
// its offset.
func openDescriptor(process, path string) (*os.File, error) {
	number, err := strconv.Atoi(filepath.Base(path))
	if err != nil || process != strconv.Itoa(os.Getpid()) {
		return os.OpenFile(path, os.O_WRONLY, 0)
	}
	duplicate, err := syscall.Dup(number)
	if err != nil {
		return nil, os.NewSyscallError("dup", err)
	}
	return os.NewFile(uintptr(duplicate), path), nil
}
