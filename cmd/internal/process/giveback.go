package process

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leasehold/leasehold/cluster/durable"
)

// Borrowed is a file or directory of another user, in which root is about to write. What root makes there would be closed to that user,
// who most likely runs the node. A nil *Borrowed does nothing.
//
// The user can rename and link files there at any time. So each is opened from its open directory without following a link, and is
// judged and changed through that descriptor.
type Borrowed struct {
	dir    *os.File // stays open, because its path may lead elsewhere later
	name   string   // in dir, or "."; it need not exist yet
	prefix string   // if name is ".", only entries that begin with it count
	owner  fs.FileInfo
	since  time.Time          // an older file was moved here, not made
	roots  map[[2]uint64]bool // device and inode of what root had there before; it stays root's
}

// coarsest is the resolution of the coarsest file system's times.
const coarsest = 2 * time.Second

// Borrow returns nil unless this process is root's and the directory at path belongs to another user. One that does not exist yet
// counts as that of the owner of the nearest directory above it, unless everybody may write there.
func Borrow(path string) *Borrowed {
	b := nearest(path)
	if b == nil || statOf(b.owner).Uid == 0 || b.name != "." && b.owner.Mode()&0o002 != 0 {
		return nil
	}
	return b.begin()
}

// Beside borrows a further file or directory for the same user, if it lies in that user's directory or will be made in root's. Of a
// directory that exists, only the entries that begin with prefix count: other programs of root may write there too.
func (b *Borrowed) Beside(path, prefix string) *Borrowed {
	if b == nil {
		return nil
	}
	next := nearest(path)
	if next == nil || statOf(next.owner).Uid != statOf(b.owner).Uid && (next.name == "." || !isRoots(next.dir.Name())) {
		return nil
	}
	next.owner, next.prefix = b.owner, prefix
	return next.begin()
}

// nearest opens the directory at path, or the nearest one above it.
func nearest(path string) *Borrowed {
	if os.Geteuid() != 0 || path == "" {
		return nil
	}
	path, err := filepath.Abs(path)
	for name := "."; err == nil; path, name = filepath.Dir(path), filepath.Base(path) {
		dir, failed := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY, 0)
		if errors.Is(failed, fs.ErrNotExist) || errors.Is(failed, unix.ENOTDIR) {
			continue
		}
		var owner fs.FileInfo
		if owner, err = dir.Stat(); err == nil { // it fails if the open did
			return &Borrowed{dir: dir, name: name, owner: owner}
		}
	}
	return nil // the command reports the path
}

// isRoots reports whether root owns each directory and link in an absolute path, so that no other user decides where it leads.
func isRoots(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && statOf(info).Uid == 0 && (path == "/" || isRoots(filepath.Dir(path)))
}

func (b *Borrowed) begin() *Borrowed {
	b.since, b.roots = time.Now().Add(-coarsest), make(map[[2]uint64]bool)
	_ = eachOfRoot(b.dir, b.name, b.prefix, func(file *os.File, info fs.FileInfo) error { // GiveBack meets the same errors
		// What an interrupted command has left is deleted, and its inode is reused.
		b.roots[inodeOf(info)] = !strings.HasSuffix(file.Name(), durable.Unfinished)
		return nil
	})
	return b
}

// Owner names the user.
func (b *Borrowed) Owner() string { return OwnerName(b.owner) }

// GiveBack gives the user what root has made since Borrow. It may be called repeatedly.
func (b *Borrowed) GiveBack() error {
	if b == nil {
		return nil
	}
	err := eachOfRoot(b.dir, b.name, b.prefix, func(file *os.File, info fs.FileInfo) error {
		if b.roots[inodeOf(info)] || info.ModTime().Before(b.since) || !info.IsDir() && statOf(info).Nlink != 1 {
			return nil
		}
		return file.Chown(int(statOf(b.owner).Uid), int(statOf(b.owner).Gid))
	})
	if err != nil {
		return fmt.Errorf("failed to change the owner of new files in %s to %s (that user may be unable to use the files): %w", b.dir.Name(), b.Owner(), err)
	}
	return nil
}

// eachOfRoot visits root's regular files and directories at name in dir, each before its directory.
func eachOfRoot(dir *os.File, name, prefix string, visit func(*os.File, fs.FileInfo) error) error {
	file, err := openPlain(dir, name)
	if file == nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if info.IsDir() {
		var entries []string
		if entries, err = file.Readdirnames(0); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		for _, entry := range entries {
			if name != "." || strings.HasPrefix(entry, prefix) {
				err = errors.Join(err, eachOfRoot(file, entry, "", visit))
			}
		}
	}
	if statOf(info).Uid == 0 && (info.IsDir() || info.Mode().IsRegular()) {
		err = errors.Join(err, visit(file, info))
	}
	return err
}

// openPlain returns nil unless name is a directory, or a regular file of root. A missing one is no error: a node removes files while it runs.
func openPlain(dir *os.File, name string) (*os.File, error) {
	var stat unix.Stat_t
	path := filepath.Join(dir.Name(), name)
	err := unix.Fstatat(int(dir.Fd()), name, &stat, unix.AT_SYMLINK_NOFOLLOW)
	if kind := stat.Mode & unix.S_IFMT; err == nil && (kind == unix.S_IFDIR || kind == unix.S_IFREG && stat.Uid == 0) {
		var fd int
		if fd, err = unix.Openat(int(dir.Fd()), name, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0); err == nil {
			return os.NewFile(uintptr(fd), path), nil
		}
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return nil, &fs.PathError{Op: "open", Path: path, Err: err}
}

func inodeOf(info fs.FileInfo) [2]uint64 {
	return [2]uint64{uint64(statOf(info).Dev), statOf(info).Ino}
}

func statOf(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }
