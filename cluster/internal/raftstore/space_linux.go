package raftstore

import "syscall"

// availableSpace returns how many bytes an unprivileged user can still write to the file system of dir.
func availableSpace(dir string) int64 {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(dir, &disk); err != nil || disk.Blocks == 0 {
		return unknownSpace
	}
	return int64(min(disk.Bavail*uint64(disk.Frsize), unknownSpace))
}
