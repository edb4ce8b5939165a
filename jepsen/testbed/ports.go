package testbed

import (
	"fmt"
	"os"
	"syscall"
)

// port is a reserved port of 127.0.0.1. Even while nothing listens on it, no other program gets it, and connections are refused as by a
// machine on which nothing runs.
type port struct {
	address string
	holder  int // descriptor of a socket that is bound and never listens
}

// reservePort reserves any free port.
func reservePort() (*port, error) {
	fail := func(call string, err error) (*port, error) {
		return nil, fmt.Errorf("failed to reserve a port on 127.0.0.1: %w", os.NewSyscallError(call, err))
	}
	syscall.ForkLock.RLock() // so that no child inherits it
	holder, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(holder)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return fail("socket", err)
	}
	// The sockets that reserve the port and that listen on it must both set this. net.Listen does.
	if err := syscall.SetsockoptInt(holder, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		syscall.Close(holder)
		return fail("setsockopt", err)
	}
	if err := syscall.Bind(holder, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		syscall.Close(holder)
		return fail("bind", err)
	}
	bound, err := syscall.Getsockname(holder)
	if err != nil {
		syscall.Close(holder)
		return fail("getsockname", err)
	}
	return &port{address: fmt.Sprintf("127.0.0.1:%d", bound.(*syscall.SockaddrInet4).Port), holder: holder}, nil
}

func (p *port) release() { syscall.Close(p.holder) }
