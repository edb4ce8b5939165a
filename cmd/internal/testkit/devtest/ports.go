package devtest

import (
	"net"
	"strconv"
	"testing"
)

// The blocks lie above the default ports of leasehold dev and bench, and below the kernel's ephemeral ports, which begin at 32768 on Linux
// and at 49152 on macOS. An outgoing connection could take an ephemeral port while its server restarts.
const (
	firstPort = 10500
	endPort   = 32500
	blockSize = 250
)

// Ports reserves 249 free ports until the end of the test, and returns the first. That is enough for leasehold dev --kubernetes. Call it
// before the processes start, so that they end before the reservation does.
//
// The reservation is a listener on the next port, so it holds for all processes and users, and ends if the test is killed.
func Ports(t *testing.T) int {
	t.Helper()
	for base := firstPort; base < endPort; base += blockSize {
		last := base + blockSize - 1
		claim, err := net.Listen("tcp", Loopback(last))
		if err != nil {
			continue
		}
		if areFree(base, last) {
			t.Cleanup(func() { claim.Close() })
			return base
		}
		claim.Close()
	}
	t.Fatalf("no block of ports between %d and %d is free", firstPort, endPort)
	return 0
}

func areFree(first, end int) bool {
	for port := first; port < end; port++ {
		listener, err := net.Listen("tcp", Loopback(port))
		if err != nil {
			return false
		}
		listener.Close()
	}
	return true
}

// Loopback returns the address of a port on 127.0.0.1.
func Loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }
