package serve

import "golang.org/x/sys/unix"

// isOpenForWriting reports whether any process has the file open for writing, in which case Linux denies a read lease: see fcntl(2). It
// returns false if it cannot tell, as for a file of another user.
func isOpenForWriting(path string) bool {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd) // releases the lease
	_, err = unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_RDLCK)
	return err == unix.EAGAIN
}
