//go:build !linux

package memory

import "net"

// limitUnsent does nothing: only Linux counts the buffers of sockets as a process's memory.
func limitUnsent(*net.TCPListener) {}
