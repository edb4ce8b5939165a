package serve

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/leasehold/leasehold/cmd/internal/filekind"
	"github.com/leasehold/leasehold/cmd/internal/process"
)

// checkDirectory returns an error if this process could not use a directory or, if it is missing, make it.
func checkDirectory(dir string) (missing bool, err error) {
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return true, cmp.Or(filekind.CheckLinks(dir), checkParent(dir))
	case err != nil:
		return false, err
	case !info.IsDir():
		return false, fmt.Errorf("%s is not a directory", dir)
	}
	if err := unix.Access(dir, unix.R_OK|unix.W_OK|unix.X_OK); err != nil {
		return false, fmt.Errorf("%s is owned by %s with mode %v, so %s cannot use it: %w",
			dir, process.OwnerName(info), info.Mode().Perm(), process.UserName(os.Geteuid()), err)
	}
	return false, nil
}

// checkParent returns an error if this process could not make path and the missing directories above it.
func checkParent(path string) error {
	above := filepath.Dir(filepath.Clean(path))
	info, err := os.Stat(above)
	switch {
	case errors.Is(err, fs.ErrNotExist) && above != filepath.Dir(above):
		return checkParent(above)
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory", above)
	}
	if err := unix.Access(above, unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("cannot create %s: %s is owned by %s with mode %v: %w", path, above, process.OwnerName(info), info.Mode().Perm(), err)
	}
	return nil
}

// checkLogFile returns an error if this process could not write to a file or, if it is missing, make it.
func checkLogFile(path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return cmp.Or(filekind.CheckLinks(filepath.Dir(path)), checkParent(path))
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file", path)
	}
	if err := unix.Access(path, unix.R_OK|unix.W_OK); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// readers warns of files that root can read and the owner of the data directory cannot: the node most likely runs as that user.
func (r *report) readers(config *Config) {
	info, err := os.Stat(config.DataDir)
	if err != nil || os.Geteuid() != 0 {
		return
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || stat.Uid == 0 {
		return
	}
	owner := process.OwnerName(info)
	r.warn("--data-dir: %s is owned by %s: run the node and this check as %s, not as root", config.DataDir, owner, owner)
	groups := []string{strconv.Itoa(int(stat.Gid))}
	if known, err := user.LookupId(strconv.Itoa(int(stat.Uid))); err == nil {
		if all, err := known.GroupIds(); err == nil {
			groups = all
		}
	}
	for flag, path := range config.files() {
		if info, err := os.Stat(path); err == nil && !mayRead(info, stat.Uid, groups) {
			r.warn("--%s: %s has mode %v and cannot be read by %s", flag, path, info.Mode().Perm(), owner)
		}
	}
}

// mayRead reports whether the mode of a file lets a user read it.
func mayRead(info fs.FileInfo, uid uint32, groups []string) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	switch {
	case !ok:
		return true
	case stat.Uid == uid:
		return info.Mode()&0o400 != 0
	case slices.Contains(groups, strconv.Itoa(int(stat.Gid))):
		return info.Mode()&0o040 != 0
	}
	return info.Mode()&0o004 != 0
}
