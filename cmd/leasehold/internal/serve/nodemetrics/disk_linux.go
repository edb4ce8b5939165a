package nodemetrics

import "golang.org/x/sys/unix"

// measureDisk returns the space on the file system of a directory.
func measureDisk(dir string) (diskSpace, error) {
	var disk unix.Statfs_t
	err := unix.Statfs(dir, &disk)
	return diskSpace{size: disk.Blocks * uint64(disk.Frsize), available: disk.Bavail * uint64(disk.Frsize)}, err
}
