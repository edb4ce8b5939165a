package process

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// Borrowed is a file or directory of another user, in which root is about to write. What root makes there would be closed to that user,
// who most likely runs the node. A nil *Borrowed does nothing.
type Borrowed struct {
	dir, name string // name is below dir, or "."; it need not exist yet
	owner     fs.FileInfo
	roots     map[[2]uint64]bool // device and inode of what root had there before; it stays root's
}

// Borrow returns nil unless this process is root's and path belongs to another user. A file, or a path that does not exist yet, counts
// as that of the owner of the nearest directory above it or, if that is root, to the owner of like, which may be nil.
func Borrow(path string, like *Borrowed) *Borrowed {
	if os.Geteuid() != 0 || path == "" {
		return nil
	}
	b := &Borrowed{dir: filepath.Clean(path), name: ".", roots: make(map[[2]uint64]bool)}
	for {
		resolved, err := filepath.EvalSymlinks(b.dir)
		if err == nil {
			b.dir = resolved
			break
		}
		if !errors.Is(err, fs.ErrNotExist) || b.dir == filepath.Dir(b.dir) {
			return nil // the command reports the path
		}
		b.dir, b.name = filepath.Dir(b.dir), filepath.Base(b.dir)
	}
	var err error
	if b.owner, err = os.Stat(b.dir); err != nil {
		return nil
	}
	if !b.owner.IsDir() {
		b.dir, b.name = filepath.Dir(b.dir), filepath.Base(b.dir)
		if b.owner, err = os.Stat(b.dir); err != nil { // not the file's owner: anybody can place a file in /tmp
			return nil
		}
	}
	if statOf(b.owner).Uid == 0 {
		if like == nil || b.name == "." {
			return nil
		}
		b.owner = like.owner
	}
	_ = b.eachOfRoot(func(_ *os.Root, _ string, id [2]uint64) error { // GiveBack meets the same errors
		b.roots[id] = true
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
	err := b.eachOfRoot(func(root *os.Root, name string, id [2]uint64) error {
		if b.roots[id] {
			return nil
		}
		return root.Lchown(name, int(statOf(b.owner).Uid), int(statOf(b.owner).Gid))
	})
	if err != nil {
		return fmt.Errorf("give the new files in %s to %s, who cannot use them otherwise: %w", b.dir, b.Owner(), err)
	}
	return nil
}

// eachOfRoot visits root's files, each before its directory. The user can place links there, so it follows none out of the directory,
// and skips files that have another name.
func (b *Borrowed) eachOfRoot(visit func(root *os.Root, name string, id [2]uint64) error) error {
	root, err := os.OpenRoot(b.dir)
	if err != nil {
		return err
	}
	defer root.Close()
	var names []string
	_ = fs.WalkDir(root.FS(), b.name, func(name string, _ fs.DirEntry, _ error) error { // Lstat repeats the errors
		names = append(names, name)
		return nil
	})
	var failed error
	for _, name := range slices.Backward(names) {
		info, err := root.Lstat(name)
		if err == nil && statOf(info).Uid == 0 && (info.IsDir() || statOf(info).Nlink == 1) {
			err = visit(root, name, [2]uint64{uint64(statOf(info).Dev), statOf(info).Ino})
		}
		if !errors.Is(err, fs.ErrNotExist) { // a node removes files while it runs
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

func statOf(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }
