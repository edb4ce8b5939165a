// Package durable replaces files so that each path has either the old or the new content after a crash or a loss of power, never a part.
// It also makes the names of new files and directories durable: syncing a file does not do that, since its name is part of its directory.
//
// Writers of one path need no lock: each has its own temporary file, .NAME.RANDOM.tmp.
//
// Some file systems cannot sync a directory (read-only images such as squashfs, /proc, some network shares). They answer EINVAL
// or ENOTSUP, and the names in them are as durable as they get. Any other error is returned.
//
// The replicated state machine of package fsm does not use this package.
package durable
