package memory

import (
	"net"

	"golang.org/x/sys/unix"
)

// limitUnsent sets maxUnsent for a listener, whose connections inherit it. A kernel that refuses the option keeps its own limit.
func limitUnsent(listener *net.TCPListener) {
	if raw, err := listener.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent) })
	}
}
