//go:build !linux

package durable

// syncFileSystem syncs path itself: journaling file systems write its name with it.
func syncFileSystem(path string) error { return Dir(path) }
