package process

import "syscall"

// PrivateFiles sets the umask so that only this process's user can access the files that it and its libraries create: logs,
// snapshots, keys and the audit log are confidential.
func PrivateFiles() { syscall.Umask(0o077) }
